package report

import (
	"context"
	"encoding/json"
	"fmt"
	"strconv"
	"time"

	"github.com/rsqld/rsqld/db/internal/cluster"
	"github.com/rsqld/rsqld/db/watch"
	"github.com/rsqld/rsqld/raft"
)

// Moments returns when this node has handled an entry. The steps that it has not made when ctx ends are missing.
func (rp *Reporter) Moments(ctx context.Context, index uint64) []watch.Moment {
	bounded, cancel := context.WithTimeout(ctx, traceWait)
	defer cancel()
	_ = rp.replica.WaitApplied(bounded, raft.Index(index)) // afterwards some steps may be missing
	return rp.tracer.Moments(index)
}

// traceWait is how long a node waits for an entry before it reports its steps.
const traceWait = 200 * time.Millisecond

// Trace implements watch.Source.
func (m source) Trace(ctx context.Context, id, index uint64) ([]watch.Moment, error) {
	if raft.ID(id) == m.report.self.Node {
		return m.report.Moments(ctx, index), nil
	}
	rows, failed := m.report.cluster.Ask(ctx, raft.ID(id), "trace", strconv.FormatUint(index, 10))
	if failed != nil {
		return nil, failed
	}
	var moments []watch.Moment
	return moments, decodeOnly(rows, &moments)
}

// decodeOnly decodes the JSON in the only value of a result.
func decodeOnly(rows [][]any, into any) error {
	if text, ok := cluster.OnlyValue[string](rows); ok && len(text) <= watch.MaxReportBytes {
		return json.Unmarshal([]byte(text), into)
	}
	return fmt.Errorf("a node has sent %d rows instead of one text", len(rows))
}
