package cluster

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/rsqld/rsqld/db/datadir"
	"github.com/rsqld/rsqld/db/internal/engine"
	"github.com/rsqld/rsqld/db/internal/node/fault"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/raft/replica"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// ClockConfig contains what a Clock depends on.
type ClockConfig struct {
	Clocks        *Clocks
	Cluster       *Cluster
	Databases     *engine.Set
	Log           *slog.Logger
	Replica       *replica.Replica
	Self          datadir.Node
	UpdateFitness func()

	// The options are those of db.Config.
	MaxClockAhead time.Duration
}

// Clock provides the times of entries, and checks this node's wall clock against those of the voters.
type Clock struct {
	clocks        *Clocks
	cluster       *Cluster
	databases     *engine.Set
	log           *slog.Logger
	replica       *replica.Replica
	self          datadir.Node
	updateFitness func()

	maxClockAhead time.Duration

	reportedAge atomic.Int64 // maximum of the cluster's age that voters have reported
}

// NewClock returns a Clock. It starts no goroutine.
func NewClock(c ClockConfig) *Clock {
	return &Clock{
		clocks: c.Clocks, cluster: c.Cluster, databases: c.Databases, log: c.Log, replica: c.Replica, self: c.Self,
		updateFitness: c.UpdateFitness, maxClockAhead: c.MaxClockAhead,
	}
}

// Now returns the wall clock of this node.
func (ck *Clock) Now() time.Time { return ck.clocks.now() }

// State reports whether this node's clock was wrong at the last check, and how far it was ahead.
func (ck *Clock) State() (wrong bool, lead time.Duration) { return ck.clocks.state() }

// Judge reports whether the time wall of this node's clock is too far ahead. If so, the node becomes unfit to
// lead.
func (ck *Clock) Judge(wall int64) (wrong bool, lead time.Duration) {
	configuration := ck.replica.Status().Configuration
	voters := append(append(make([]raft.ID, 0, usualVoters), configuration.Voters...), configuration.Outgoing...)
	slices.Sort(voters)
	lead, _ = ck.clocks.ahead(ck.self.Node, slices.Compact(voters), wall, time.Now())
	wrong, changed := ck.clocks.judge(lead)
	switch {
	case !changed:
	case wrong:
		ck.updateFitness()
		ck.log.Error("this node's clock is ahead of the voters' median: the node does not lead until the clock is corrected",
			"node", ck.self.Node, "ahead", lead, "limit", ck.maxClockAhead)
	default:
		ck.updateFitness()
		ck.log.Info("this node's clock is right again", "node", ck.self.Node, "ahead", lead)
	}
	return wrong, lead
}

// Monitor checks the clock periodically, because a leader without writes and a follower must become unfit too.
func (ck *Clock) Monitor(ctx context.Context) {
	still := false
	ck.cluster.Poll(ctx, func() bool {
		ck.Judge(ck.clocks.now().UnixNano())
		text := ck.Warning()
		if text != "" && !still {
			ck.log.Warn(text, "node", ck.self.Node)
		}
		still = text != ""
		return false
	})
}

// Stamp returns the time for an entry, or an error if the clock is wrong. It checks the same reading that it returns,
// because a clock may jump between two readings.
func (ck *Clock) Stamp() (int64, *fault.Error) {
	wall := ck.clocks.now().UnixNano()
	if wrong, lead := ck.Judge(wall); wrong {
		return 0, fault.NoLeader(ck.clockText(lead))
	}
	return wall, nil
}

// clockText describes a wrong clock, its effects and the remedy.
func (ck *Clock) clockText(lead time.Duration) string {
	return fmt.Sprintf("the clock of node %d is %v ahead of the voters' median (limit %v): it accepts no writes and does not "+
		"lead; correct its clock (NTP), and it resumes automatically",
		ck.self.Node, lead.Round(time.Millisecond), ck.maxClockAhead)
}

// NotReady returns the reason why a node with a wrong clock is not ready, or nil.
func (ck *Clock) NotReady() *fault.Error {
	wrong, lead := ck.clocks.state()
	if !wrong {
		return nil
	}
	return &fault.Error{Class: sqlpb.Class_CLASS_STALE, Message: "not ready: " + ck.clockText(lead)}
}

// After a leader's clock was far ahead, the cluster's time stands still until the clocks have caught up or an
// administrator sets it. The documentation of package engine describes the effects.

// TimeAhead returns the difference between the cluster's time and the median of the voters' clocks. It is negative if
// there have been no writes for some time.
func (ck *Clock) TimeAhead() time.Duration {
	_, lead := ck.clocks.state()
	return time.Duration(ck.databases.LastTime()-ck.clocks.now().UnixNano()) + lead
}

// Warning returns a warning with the remedy if the cluster's time stands still, or else "".
func (ck *Clock) Warning() string {
	ahead := ck.TimeAhead()
	if ahead <= ck.maxClockAhead {
		return ""
	}
	return fmt.Sprintf("the cluster's time is %v ahead of the clocks and stands still: `rsqld time now` sets it", ahead.Round(time.Second))
}

// Of returns the current clock of this node, or of a member that was heard within clockMemory.
func (ck *Clock) Of(id raft.ID) (unixNano int64, known bool) {
	if id == ck.self.Node {
		return ck.clocks.now().UnixNano(), true
	}
	return ck.clocks.of(id, time.Now())
}

// TokenTime returns the time that determines whether join tokens have expired, in Unix nanoseconds. It is the later of
// the leader's clock and the median of the voters' clocks, so that an expired token does not become valid again on a
// leader whose clock is behind.
func (ck *Clock) TokenTime() int64 {
	wall := ck.Now().UnixNano()
	_, lead := ck.Judge(wall)
	return wall - int64(min(lead, 0))
}

// Age returns the age of the cluster. A node that has applied few entries uses the age that the voters report.
func (ck *Clock) Age() int64 { return max(ck.databases.Age(), ck.reportedAge.Load()) }

// UpdateAge raises the cluster's age to the one that a voter reports. Reports of other nodes are ignored, because a
// wrong one would persist: the age never decreases, and sessions with a creation time in the future would not expire. A
// node that knows no voter yet has just joined. It is connected only to the members that admitted it, and accepts their
// reports.
func (ck *Clock) UpdateAge(peer raft.ID, age int64) {
	if c := ck.replica.Status().Configuration; len(c.Voters) > 0 && !c.Voter(peer) {
		return
	}
	for known := ck.reportedAge.Load(); age > known && !ck.reportedAge.CompareAndSwap(known, age); {
		known = ck.reportedAge.Load()
	}
}
