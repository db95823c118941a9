package db

import (
	"context"
	"fmt"
	"time"

	"github.com/rsqld/rsqld/db/command/commandpb"
	"github.com/rsqld/rsqld/db/internal/fault"
	"github.com/rsqld/rsqld/db/internal/session"
	"github.com/rsqld/rsqld/raft"
)

// time implements the verb that returns the cluster's time and the clock of each member. It does not need a quorum.
func (c *caller) time(context.Context, raft.Term, []string) (*session.Table, *fault.Error) {
	n := c.node
	text := func(unixNano int64) any { return time.Unix(0, unixNano).UTC().Format(time.RFC3339) }
	t := &session.Table{Columns: []string{"of", "time", "note"}, Rows: [][]any{{"cluster", nil, ""}}}
	if n.clock.Warning() != "" {
		t.Rows[0][2] = fmt.Sprintf("%v ahead; .time now sets it", n.clock.TimeAhead().Round(time.Second))
	}
	if last := n.engine.LastTime(); last != 0 { // an entry was applied
		t.Rows[0][1] = text(last)
	}
	for _, m := range n.cluster.Members() {
		row := []any{fmt.Sprintf("node %d", m.ID), nil, "unknown"}
		if clock, known := n.clock.Of(m.ID); known {
			row[1], row[2] = text(clock), ""
		}
		t.Rows = append(t.Rows, row)
	}
	return t, nil
}

// setTime implements the verb that sets the cluster's time to the leader's clock, which must be near the voters'
// median. It first waits for the writes with earlier stamps.
func (c *caller) setTime(ctx context.Context, term raft.Term, _ []string) (*session.Table, *fault.Error) {
	n := c.node
	ctx, cancel := n.cluster.Bounded(ctx)
	defer cancel()
	release, failed := n.store.Quiesce(ctx)
	if failed != nil {
		return nil, failed
	}
	defer release()
	if _, lead := n.clock.Judge(n.clock.Now().UnixNano()); lead < -n.config.MaxClockAhead {
		return nil, fault.Protocol("the clock of the leader, node %d, is %v behind the voters' median: correct it, or transfer the leadership (rsqld transfer)",
			n.self.Node, -lead.Round(time.Millisecond))
	}
	before := n.engine.LastTime()
	_, failed = fault.Succeeded(n.store.Submit(ctx, term, &commandpb.Command{Body: &commandpb.Command_SetTime{SetTime: &commandpb.SetTime{}}}, 0, 0))
	if failed != nil {
		return nil, failed
	}
	n.log.Warn("the cluster's time was set", "node", n.self.Node, "from", time.Unix(0, before).UTC(), "to", time.Unix(0, n.engine.LastTime()).UTC())
	return c.time(ctx, term, nil)
}
