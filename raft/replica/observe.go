package replica

import (
	"errors"
	"fmt"
	"time"

	"github.com/rsqld/rsqld/raft"
)

// observe logs an event of the core and updates the state that depends on it. Events are changes of state, so an idle
// cluster logs nothing.
func (h *Handler) observe(event raft.Event) {
	h.changed = true
	switch e := event.(type) {
	case raft.RoleChanged:
		h.role, h.term, h.leader = e.Role, e.Term, e.Leader
		h.updateFitness()
		h.logRole(e)
	case raft.Voted:
		h.log.Debug("voted", "term", uint64(e.Term), "peer", uint64(e.For))
	case raft.Truncated:
		h.log.Info("removed entries that conflict with the leader's log",
			"term", uint64(e.From.Term), "index", uint64(e.From.Index), "last", uint64(e.Last))
	case raft.ConfigurationChanged:
		h.members = e.Configuration.Members()
		h.log.Info("configuration changed", "index", uint64(e.Index), "configuration", e.Configuration.String())
	case raft.Transferring:
		if e.To != 0 {
			h.log.Info("transferring leadership", "term", uint64(h.term), "peer", uint64(e.To))
		}
		h.transferEnded = e.To == 0
	case raft.PeerStranded:
		h.log.Warn("the log does not hold the entries that a peer needs", "peer", uint64(e.ID), "index", uint64(e.Next),
			"first", uint64(e.First))
	case raft.SnapshotInstalled:
		h.log.Info("snapshot installed", "term", uint64(h.term), "index", uint64(e.Last.Index), "dropped", uint64(e.Dropped.Index))
	case raft.RecordsLost:
		h.log.Error("the disk of this node returned to an older state: acknowledged entries are missing; the node does not lead until it has received them again",
			"term", uint64(h.term), "index", uint64(e.Last.Index), "acknowledged", uint64(e.Acked.Index))
	case raft.PeerLostRecords:
		h.log.Error("the disk of a peer returned to an older state: acknowledged entries are missing and are sent again",
			"term", uint64(h.term), "peer", uint64(e.ID), "acknowledged", uint64(e.Acked))
	case raft.Diverged:
		h.log.Error("this node has committed entries that are not in the leader's log, because disks returned to an older state; a snapshot replaces its database",
			"term", uint64(h.term), "peer", uint64(e.Leader), "index", uint64(e.Committed))
	case raft.LearnerLags:
		h.log.Warn("a learner does not catch up and cannot be promoted", "peer", uint64(e.ID), "behind", uint64(e.Behind))
	case raft.WasRemoved:
		h.removal.index = e.Index
		h.log.Warn("this node was removed from the cluster", "index", uint64(e.Index))
	}
}

// logRole logs a change of the role. A follower without a vote is called a learner, as in the list of the members.
func (h *Handler) logRole(e raft.RoleChanged) {
	role := e.Role.String()
	status := h.node.Status()
	if e.Role == raft.Follower && !status.Configuration.Voter(status.ID) {
		role = "learner"
	}
	log := h.log.Info
	if e.Why == "lost quorum" { // the cluster may accept no writes from now on
		log = h.log.Warn
	}
	log("role changed", "role", role, "term", uint64(e.Term), "leader", uint64(e.Leader), "why", e.Why)
}

// ErrRemoved stops a replica that was removed from the cluster.
var ErrRemoved = errors.New("this node was removed from the cluster; its id is not used again: to add the node again, let it join with an empty data directory")

// removal delays the stop of a removed node. A leader that has removed itself first informs the others of the
// commitment, transfers its leadership and answers its client.
type removal struct {
	// index is that of the configuration without this node, zero while it is a member.
	index raft.Index
	// since is the time of the first tick after the removal.
	since time.Time
}

// removalGrace is the delay in election timeouts.
const removalGrace = 5

// watchRemoval stops a removed node after the delay.
func (h *Handler) watchRemoval(now time.Time) {
	switch {
	case h.removal.index == 0:
	case h.removal.since.IsZero():
		h.removal.since = now
	case now.Sub(h.removal.since) >= removalGrace*h.timeout():
		h.err = fmt.Errorf("%w (as of index %d)", ErrRemoved, h.removal.index)
	}
}
