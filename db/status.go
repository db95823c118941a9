package db

import (
	"cmp"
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
	"github.com/rsqld/rsqld/transport"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// Status is the state of a node and its view of the cluster.
type Status struct {
	Cluster [16]byte
	Node    raft.ID
	Name    string
	Address string
	Raft    raft.Status
	// Unfit is the reason why the node cannot apply or store entries, or nil: an error of the database, damage, or a
	// log without space.
	Unfit error
	// ClockAhead is how far the node's clock is ahead of the median of the voters' clocks. It is negative if the clock
	// is behind, and 0 if the difference is unknown.
	ClockAhead time.Duration
	DBBytes    int64
	LogBytes   int64
	Settings   map[string]string
	// Snapshots contains the amounts of data sent in snapshots since the node was started.
	Snapshots transport.SnapshotTally
}

// Status returns the state of the node. Its Raft part may be one tick old.
func (n *Node) Status() Status {
	_, ahead := n.clock.State()
	return Status{
		Cluster: n.clusterID, Node: n.self.Node, Name: n.self.Name, Address: n.address, Raft: n.replica.Status(),
		Unfit: cmp.Or(n.engine.Quarantined(), n.engine.Damage(), n.replica.ApplyErr(), n.replica.RoomErr()), ClockAhead: ahead,
		DBBytes: n.engine.Size(), LogBytes: n.wal.Size(), Settings: n.engine.Settings(),
		Snapshots: n.endpoint.Counters().Snapshots,
	}
}

// Role returns the role of the node as text: leader, follower, candidate or learner.
func (s Status) Role() string { return cluster.RoleName(s.Node, s.Raft) }

func (c *caller) status(context.Context, raft.Term, []string) (*session.Table, *fault.Error) {
	status := c.node.Status()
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

// health implements the verb that reports whether this node is ready (see checkReady). The first row is "ok". Further rows
// are warnings.
func (c *caller) health(ctx context.Context, _ raft.Term, _ []string) (*session.Table, *fault.Error) {
	if failed := c.node.checkReady(ctx, cluster.ReadyAge, c.node.cluster.AnswerTimeout(cluster.ReadyWait)); failed != nil {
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

// Ready returns nil if the node can serve clients: it knows a leader, its disk has space, its data are at most as old as lag,
// its replication is not stuck, and its clock is right. Otherwise the error is the reason. Ready returns within a second.
func (n *Node) Ready(ctx context.Context, lag time.Duration) error {
	if failed := n.checkReady(ctx, lag, cluster.ReadyWait/2); failed != nil {
		return failed
	}
	return nil
}

// checkReady returns an error unless this node has applied the recently committed entries, its log and its disk have space, its
// clock is right, it knows a leader, and its replication is not stuck. If its data are older than lag, it tries to catch up, at
// most for wait.
func (n *Node) checkReady(ctx context.Context, lag, wait time.Duration) *fault.Error {
	notReady := func(format string, args ...any) *fault.Error {
		return &fault.Error{Class: sqlpb.Class_CLASS_STALE, Message: "not ready: " + fmt.Sprintf(format, args...)}
	}
	if err := cmp.Or(n.engine.Quarantined(), n.engine.Damage()); err != nil {
		return notReady("%v", err)
	}
	if err := n.replica.ApplyErr(); err != nil {
		why := "this node stopped applying"
		if n.volume.LacksSpace(err) {
			why = "disk full: this node applies no entries until there is space"
		}
		return notReady("%s: %v", why, err)
	}
	if err := n.replica.RoomErr(); err != nil {
		return notReady("this node accepts no writes: %v", err)
	}
	if n.disk.Check(); n.space.IsFull() {
		return notReady("%s", n.disk.Warning())
	}
	if failed := n.clock.NotReady(); failed != nil {
		return failed
	}
	if leader, _, _ := n.replica.Leader(); leader == 0 {
		return n.cluster.NoQuorum()
	}
	if err := n.progress.CheckReplication(); err != nil {
		return notReady("%v", err)
	}
	if err := n.progress.CheckAge(ctx, lag, wait); err != nil {
		return notReady("%v", err)
	}
	return nil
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
