package report

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/rsqld/rsqld/db/internal/engine/system"
	"github.com/rsqld/rsqld/db/internal/node/cluster"
	"github.com/rsqld/rsqld/db/internal/node/fault"
	"github.com/rsqld/rsqld/db/internal/node/incident"
	"github.com/rsqld/rsqld/db/internal/node/store"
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

// Role returns the role of the node as text: leader, follower, candidate or learner.
func (s Status) Role() string { return cluster.RoleName(s.Node, s.Raft) }

// Status returns the state of the node. Its Raft part may be one tick old.
func (rp *Reporter) Status() Status {
	_, ahead := rp.clock.State()
	return Status{
		Cluster: rp.clusterID, Node: rp.self.Node, Name: rp.self.Name, Address: rp.address(), Raft: rp.replica.Status(),
		Unfit: cmp.Or(rp.databases.Quarantined(), rp.engine.Damage(), rp.replica.ApplyErr(), rp.replica.RoomErr()), ClockAhead: ahead,
		DBBytes: rp.databases.Size(), LogBytes: rp.wal.Size(), Settings: rp.engine.Settings(),
		Snapshots: rp.endpoint.Counters().Snapshots,
	}
}

// isSuccessor reports whether a removed member had the address of this node.
func (rp *Reporter) isSuccessor() bool {
	return slices.ContainsFunc(rp.engine.State().Removed, func(m system.Member) bool { return m.Address == rp.address() })
}

// stopping describes a node during its planned stop.
const stopping = "this node is stopping"

// CheckReady returns an error unless this node has applied the recently committed entries, its log and its disk have
// space and do not hang, its clock is right, it knows a leader, its cluster accepts writes, it has its vote, its
// replication is not stuck, its cluster has not taken the place of another one, and it is not stopping. If its data are
// older than lag, it tries to catch up, at most for wait.
func (rp *Reporter) CheckReady(ctx context.Context, lag, wait time.Duration) *fault.Error {
	notReady := func(format string, args ...any) *fault.Error {
		return &fault.Error{Class: sqlpb.Class_CLASS_STALE, Message: "not ready: " + fmt.Sprintf(format, args...)}
	}
	if rp.cluster.IsStopping() {
		return notReady(stopping)
	}
	if w, warns := rp.incidents.Warning(incident.OtherCluster, incident.DialledFounder); warns {
		return notReady("%s %s: %s", w.Node, w.Text, w.Remedy)
	}
	if hang := rp.cluster.DiskHang(); hang != "" && rp.cluster.Yields() {
		return notReady("%s", hang)
	}
	if full := rp.fullLog(); full != "" && rp.cluster.Yields() {
		return notReady("%s", cmp.Or(rp.disk.Warning(), full))
	}
	if err := cmp.Or(rp.replica.Err(), rp.databases.Quarantined(), rp.engine.Damage()); err != nil {
		return notReady("%v", err)
	}
	if err := rp.replica.ApplyErr(); err != nil {
		why := "this node stopped applying"
		if rp.volume.LacksSpace(err) {
			why = "disk full: this node applies no entries until there is space"
		}
		return notReady("%s: %v", why, err)
	}
	if err := rp.replica.RoomErr(); err != nil {
		return notReady("this node accepts no writes: %v", err)
	}
	if rp.disk.Check(); rp.space.IsFull() {
		return notReady("%s", rp.disk.Warning())
	}
	if failed := rp.clock.NotReady(); failed != nil {
		return failed
	}
	if leader, _, _ := rp.replica.Leader(); leader == 0 {
		return rp.cluster.NoQuorum()
	}
	if text, remedy := store.Unserved(rp.engine); text != "" {
		return notReady("%s: %s", text, remedy)
	}
	if err := rp.progress.CheckReplication(); err != nil {
		return notReady("%v", err)
	}
	if err := rp.progress.CheckLag(ctx, lag, wait); err != nil {
		return notReady("%v", cmp.Or(rp.keeper.LackOfRoom(), err))
	}
	if err := rp.members.CheckSeated(); err != nil {
		return notReady("%v", err)
	}
	// Its predecessor is gone, and the next replacement could take the last right copy.
	if err := rp.keeper.CheckFirstCopy(); err != nil && rp.isSuccessor() {
		return notReady("this node has replaced a lost disk, and %v", err)
	}
	return nil
}
