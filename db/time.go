package db

import (
	"context"
	"fmt"
	"time"

	"github.com/rsqld/rsqld/db/command/commandpb"
	"github.com/rsqld/rsqld/db/internal/fault"
	"github.com/rsqld/rsqld/raft"
)

// After a leader's clock was far ahead, the cluster's time stands still until the clocks have caught up or an
// administrator sets it. The documentation of package engine describes the effects.

// timeAhead returns the difference between the cluster's time and the median of the voters' clocks. It is negative if
// there have been no writes for some time.
func (n *Node) timeAhead() time.Duration {
	_, lead := n.clocks.state()
	return time.Duration(n.engine.LastTime()-n.clocks.now().UnixNano()) + lead
}

// timeText returns a warning with the remedy if the cluster's time stands still, or else "".
func (n *Node) timeText() string {
	ahead := n.timeAhead()
	if ahead <= n.config.MaxClockAhead {
		return ""
	}
	return fmt.Sprintf("the cluster's time is %v ahead of the clocks and stands still: `rsqld time now` sets it", ahead.Round(time.Second))
}

// time implements the verb that returns the cluster's time and the clock of each member. It does not need a quorum.
func (s *session) time(context.Context, raft.Term, []string) (*table, *fault.Error) {
	n := s.node
	text := func(unixNano int64) any { return time.Unix(0, unixNano).UTC().Format(time.RFC3339) }
	t := &table{columns: []string{"of", "time", "note"}, rows: [][]any{{"cluster", nil, ""}}}
	if n.timeText() != "" {
		t.rows[0][2] = fmt.Sprintf("%v ahead; .time now sets it", n.timeAhead().Round(time.Second))
	}
	if last := n.engine.LastTime(); last != 0 { // an entry was applied
		t.rows[0][1] = text(last)
	}
	for _, m := range n.Members() {
		row := []any{fmt.Sprintf("node %d", m.ID), nil, "unknown"}
		if clock, known := n.clockOf(m.ID); known {
			row[1], row[2] = text(clock), ""
		}
		t.rows = append(t.rows, row)
	}
	return t, nil
}

// clockOf returns the current clock of this node, or of a member that was heard within clockMemory.
func (n *Node) clockOf(id raft.ID) (unixNano int64, known bool) {
	if id == n.self.Node {
		return n.clocks.now().UnixNano(), true
	}
	return n.clocks.of(id, time.Now())
}

// setTime implements the verb that sets the cluster's time to the leader's clock, which must be near the voters'
// median. It first waits for the writes with earlier stamps.
func (s *session) setTime(ctx context.Context, term raft.Term, _ []string) (*table, *fault.Error) {
	n := s.node
	ctx, cancel := n.bounded(ctx)
	defer cancel()
	release, failed := n.quiesce(ctx)
	if failed != nil {
		return nil, failed
	}
	defer release()
	if _, lead := n.judgeClock(n.clocks.now().UnixNano()); lead < -n.config.MaxClockAhead {
		return nil, fault.Protocol("the clock of the leader, node %d, is %v behind the voters' median: correct it, or transfer the leadership (rsqld transfer)",
			n.self.Node, -lead.Round(time.Millisecond))
	}
	before := n.engine.LastTime()
	_, failed = fault.Succeeded(n.submit(ctx, term, &commandpb.Command{Body: &commandpb.Command_SetTime{SetTime: &commandpb.SetTime{}}}, 0, 0))
	if failed != nil {
		return nil, failed
	}
	n.log.Warn("the cluster's time was set", "node", n.self.Node, "from", time.Unix(0, before).UTC(), "to", time.Unix(0, n.engine.LastTime()).UTC())
	return s.time(ctx, term, nil)
}
