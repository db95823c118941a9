package db

import (
	"context"
	"time"

	"github.com/rsqld/rsqld/db/control"
	"github.com/rsqld/rsqld/db/internal/node/cluster"
	"github.com/rsqld/rsqld/db/internal/node/report"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/transport"
)

// The types in this file have the fields of their counterparts in the parts of a node. The conversions compile only while
// that is so.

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
func (n *Node) Status() Status { return Status(n.report.Status()) }

// Role returns the role of the node as text: leader, follower, candidate or learner.
func (s Status) Role() string { return report.Status(s).Role() }

// Ready returns nil if the node can serve clients: it knows a leader, its disk has space, its data are at most as old as lag,
// its replication is not stuck, its clock is right, and it is not stopping. Otherwise the error is the reason.
// Ready returns within a second.
func (n *Node) Ready(ctx context.Context, lag time.Duration) error {
	if failed := n.report.CheckReady(ctx, lag, cluster.ReadyWait/2); failed != nil {
		return publicError(failed)
	}
	return nil
}

// AwaitStart waits until the node has caught up with its cluster for the first time since Open. The statements of
// [Node.Connector] do so by themselves.
func (n *Node) AwaitStart(ctx context.Context) error { return n.progress.AwaitStart(ctx) }

// AddHealthCheck adds a health check for a part of the program outside of the node, such as its HTTP server. The
// warnings appear in `rsqld status`, the console and the metrics. check is called often and concurrently.
func (n *Node) AddHealthCheck(check func() []control.Warning) { n.report.AddCheck(check) }

// Member is a row of the table of members.
type Member struct {
	ID      raft.ID
	Name    string
	Address string
	// Learner reports that the member is a permanent learner, which the leader does not promote.
	Learner bool
}

// Members returns the known members, sorted by ID. Until this node has applied the entry that admitted it, it uses the
// list that it received when it joined: the replicated table may still contain outdated addresses and may not contain
// the leader.
func (n *Node) Members() []Member {
	var members []Member
	for _, m := range n.cluster.Members() {
		members = append(members, Member(m))
	}
	return members
}
