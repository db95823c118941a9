package db

import (
	"context"
	"encoding/json"
	"fmt"
	"strconv"
	"time"

	"github.com/rsqld/rsqld/db/internal/cluster"
	"github.com/rsqld/rsqld/db/internal/fault"
	"github.com/rsqld/rsqld/db/internal/session"
	"github.com/rsqld/rsqld/db/watch"
	"github.com/rsqld/rsqld/raft"
)

// trace implements the verb by which a peer asks when this node has handled an entry. It waits until the entry is applied.
func (c *caller) trace(ctx context.Context, _ raft.Term, args []string) (*session.Table, *fault.Error) {
	index, err := strconv.ParseUint(args[0], 10, 64)
	if err != nil {
		return nil, fault.Protocol("%.64q is not a log index", args[0])
	}
	text, err := json.Marshal(c.node.moments(ctx, index))
	if err != nil {
		return nil, fault.Protocol("encoding the times of an entry: %v", err)
	}
	return &session.Table{Columns: []string{"moments"}, Rows: [][]any{{string(text)}}}, nil
}

// moments returns when this node has handled an entry. The steps that it has not made when ctx ends are missing.
func (n *Node) moments(ctx context.Context, index uint64) []watch.Moment {
	bounded, cancel := context.WithTimeout(ctx, traceWait)
	defer cancel()
	_ = n.replica.WaitApplied(bounded, raft.Index(index)) // afterwards some steps may be missing
	return n.tracer.Moments(index)
}

// traceWait is how long a node waits for an entry before it reports its steps.
const traceWait = 200 * time.Millisecond

// Trace implements watch.Source.
func (m members) Trace(ctx context.Context, id, index uint64) ([]watch.Moment, error) {
	if raft.ID(id) == m.node.self.Node {
		return m.node.moments(ctx, index), nil
	}
	rows, failed := m.node.cluster.Ask(ctx, raft.ID(id), "trace", strconv.FormatUint(index, 10))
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
