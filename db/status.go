package db

import (
	"context"
	"encoding/hex"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/rsqld/rsqld/db/internal/cluster"
	"github.com/rsqld/rsqld/db/internal/fault"
	"github.com/rsqld/rsqld/db/internal/session"
	"github.com/rsqld/rsqld/db/internal/task"
	"github.com/rsqld/rsqld/raft"
)

func (c *caller) status(context.Context, raft.Term, []string) (*session.Table, *fault.Error) {
	status := c.node.report.Status()
	t := &session.Table{Columns: []string{"key", "value"}}
	add := func(key string, value any) { t.Rows = append(t.Rows, []any{key, fmt.Sprint(value)}) }
	add("cluster", hex.EncodeToString(status.Cluster[:]))
	add("epoch", c.node.self.Epoch)
	add("node", uint64(status.Node))
	add("role", status.Role())
	add("term", uint64(status.Raft.Term))
	add("leader", uint64(status.Raft.Leader))
	add("commit", uint64(status.Raft.Commit))
	add("execution", c.node.engine.Execution())
	if text := c.node.upgrader.Warning(); text != "" {
		add("upgrade", text)
	}
	add("applied", uint64(c.node.replica.Applied()))
	add("data_age", c.node.progress.DataAge())
	add("voters", len(status.Raft.Configuration.Voters))
	add("learners", len(status.Raft.Configuration.Learners))
	add("clock_ahead", status.ClockAhead.Round(time.Millisecond))
	if text := c.node.keyring.Warning(); text != "" {
		add("certificate", text)
	}
	if text := c.node.clock.Warning(); text != "" {
		add("time", text)
	}
	space := c.node.disk.SpaceOf(c.node.self.Node)
	add("disk_free", space.Free)
	add("disk_reserve", space.Reserve)
	if text := c.node.disk.Warning(); text != "" {
		add("disk", text)
	}
	add("db_bytes", status.DBBytes)
	add("log_bytes", status.LogBytes)
	for _, name := range slices.Sorted(maps.Keys(status.Settings)) {
		add("setting."+name, status.Settings[name])
	}
	return t, nil
}

func (c *caller) leader(context.Context, raft.Term, []string) (*session.Table, *fault.Error) {
	t := &session.Table{Columns: []string{"id", "name", "address"}}
	leader, _, _ := c.node.replica.Leader()
	if leader == 0 {
		return nil, c.node.cluster.NoQuorum()
	}
	member, _ := c.node.cluster.Member(leader)
	t.Rows = [][]any{{int64(leader), member.Name, member.Address}}
	return t, nil
}

// health implements the verb that reports whether this node is ready (see CheckReady). The first row is "ok". Further rows
// are warnings.
func (c *caller) health(ctx context.Context, _ raft.Term, _ []string) (*session.Table, *fault.Error) {
	if failed := c.node.report.CheckReady(ctx, cluster.ReadyAge, c.node.cluster.AnswerTimeout(cluster.ReadyWait)); failed != nil {
		return nil, failed
	}
	t := &session.Table{Columns: []string{"health"}, Rows: [][]any{{"ok"}}}
	for _, text := range []string{c.node.keyring.Warning(), c.node.clock.Warning(), c.node.disk.Warning(), c.node.upgrader.Warning()} {
		if text != "" {
			t.Rows = append(t.Rows, []any{text})
		}
	}
	return t, nil
}

// self implements the verb by which a peer queries the state of this node for its own list of nodes.
func (c *caller) self(ctx context.Context, _ raft.Term, _ []string) (*session.Table, *fault.Error) {
	return &session.Table{Columns: []string{"role", "term", "applied", "commit", "version"}, Rows: [][]any{c.node.cluster.QueryState(ctx, c.node.self.Node)}}, nil
}

// nodes implements the verb that lists the members. It queries all peers in parallel. A peer that does not answer in
// time is unreachable. No quorum is required.
func (c *caller) nodes(ctx context.Context, _ raft.Term, _ []string) (*session.Table, *fault.Error) {
	ctx, cancel := context.WithTimeout(ctx, c.node.cluster.AnswerTimeout(cluster.QueryTimeout))
	defer cancel()
	members := c.node.cluster.Members()
	answers := task.InParallel(members, func(m cluster.Member) []any { return c.node.cluster.QueryState(ctx, m.ID) })
	newest := int64(c.node.replica.Status().Commit)
	for _, a := range answers {
		if a != nil {
			newest = max(newest, a[3].(int64))
		}
	}
	t := &session.Table{Columns: []string{"id", "name", "role", "address", "term", "applied", "lag", "rtt", "version", "free"}}
	for i, m := range members {
		row := []any{int64(m.ID), m.Name, "unreachable", m.Address, nil, nil, nil, nil, nil, nil}
		if a := answers[i]; a != nil {
			row = []any{int64(m.ID), m.Name, a[0], m.Address, a[1], a[2], newest - a[2].(int64), c.node.rtt(m.ID), c.node.upgrader.ProgramVersion(m.ID, a[4]), c.node.disk.FreeText(m.ID)}
		}
		t.Rows = append(t.Rows, row)
	}
	return t, nil
}

// rtt returns the round-trip time to a member as text, or nil if it is unknown.
func (n *Node) rtt(id raft.ID) any {
	if rtt := n.endpoint.RoundTrip(id); rtt > 0 {
		return rtt.Round(10 * time.Microsecond).String()
	}
	return nil
}
