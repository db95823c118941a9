package report

import (
	"context"
	"encoding/json"
	"fmt"
	"strconv"
	"time"

	"github.com/rsqld/rsqld/db/internal/node/cluster"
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
	row, failed := cluster.QueryOne[TraceRow](ctx, m.report.cluster, raft.ID(id), "trace", strconv.FormatUint(index, 10))
	if failed != nil {
		return nil, failed
	}
	var moments []watch.Moment
	return moments, decodeBounded(row.Moments, &moments)
}

// TraceRow is the row of the verb trace. It contains the JSON of a list of watch.Moment.
type TraceRow struct {
	Moments string `column:"moments"`
}

// decodeBounded decodes the JSON of a peer, which the console keeps in memory.
func decodeBounded(text string, into any) error {
	if len(text) > watch.MaxReportBytes {
		return fmt.Errorf("a node has sent a report of %d bytes", len(text))
	}
	return json.Unmarshal([]byte(text), into)
}
