package db

import (
	"cmp"
	"context"
	"fmt"

	"github.com/rsqld/rsqld/db/internal/fault"
	"github.com/rsqld/rsqld/db/internal/session"
	"github.com/rsqld/rsqld/raft"
)

// extent implements the verb by which a peer requests this node's replicaExtent.
func (c *caller) extent(context.Context, raft.Term, []string) (*session.Table, *fault.Error) {
	n := c.node
	applied := n.engine.Applied() // before the quarantine is read, which begins before the rows are dropped
	if err := cmp.Or(n.engine.Quarantined(), n.engine.Damage()); err != nil {
		return nil, fault.Busy(fmt.Sprintf("this node has no usable database: %v", err))
	}
	bytes, fits, err := n.engine.SnapshotSize()
	if err != nil {
		return nil, fault.FromEngine(err)
	}
	var sends int64
	if fits && n.replica.ApplyErr() == nil {
		sends = 1
	}
	return &session.Table{Columns: []string{"applied", "bytes", "sends"}, Rows: [][]any{{int64(applied), bytes, sends}}}, nil
}
