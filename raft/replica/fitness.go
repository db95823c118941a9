package replica

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"github.com/rsqld/rsqld/raft"
)

// A node that cannot apply entries does not lead. A node whose log has no space, or that the layers above declared
// unfit (SetFit), leads only as a last resort: if the other voters lack entries, only this node can win an election,
// update another voter and transfer the leadership to it.

// lastResort is the time without a leader, in election timeouts, after which such a node campaigns.
const lastResort = 10

// maxTransferPause is the longest pause between two attempts of such a leader to transfer its leadership. The first
// pause is 2T.
const maxTransferPause = 5 * time.Second

// fitness is the leadership fitness of this node.
type fitness struct {
	// refused reports whether the layers above declared this node unfit.
	refused bool
	// unfit is the negated argument of the last call of raft.Node.SetFit.
	unfit bool
	// leaderless is the time of the first tick without a leader, zero if there is one. lapsed reports whether
	// lastResort has passed since.
	leaderless time.Time
	lapsed     bool
	// attempts counts consecutive attempts to transfer the leadership. retryAt is the earliest time of the next one.
	attempts int
	retryAt  time.Time
}

// SetFit sets whether this node is fit to lead. It is fit by default; a reason against it is, for example, a wrong
// clock. An unfit leader tries to transfer its leadership until another voter takes over. An unfit follower campaigns
// only after ten election timeouts without a leader. SetFit does not block.
func (r *Replica) SetFit(fit bool) {
	_ = r.inbox.put(func(a *events) error { // fails only after a stop
		a.fit = &fit
		return nil
	})
}

// SetFit is the event for Replica.SetFit.
func (h *Handler) SetFit(fit bool) {
	if h.err == nil {
		h.fitness.refused = !fit
		h.updateFitness()
		h.tickFitness(h.env.Clock.Now())
	}
}

// onlyLastResort reports whether this node should lead only if no other voter can.
func (h *Handler) onlyLastResort() bool { return h.fitness.refused || h.room.err != nil }

// updateFitness informs the core when the fitness has changed.
func (h *Handler) updateFitness() {
	f := &h.fitness
	cannotApply := h.applying.err != nil && !errors.Is(h.applying.err, ErrNeedsLeader)
	unfit := cannotApply || h.stall.resigned || h.onlyLastResort() && h.role != raft.Leader && !f.lapsed
	if unfit != f.unfit {
		f.unfit = unfit
		h.node.SetFit(!unfit)
		h.changed = true
	}
}

// tickFitness transfers the leadership of a node that should not lead, and allows it to campaign after a long time
// without a leader.
func (h *Handler) tickFitness(now time.Time) {
	f := &h.fitness
	switch {
	case h.leader != 0:
		f.leaderless, f.lapsed = time.Time{}, false
	case f.leaderless.IsZero():
		f.leaderless = now
	case now.Sub(f.leaderless) >= lastResort*h.timeout():
		f.lapsed = true
	}
	h.updateFitness()
	if !h.onlyLastResort() || h.role != raft.Leader {
		f.attempts, f.retryAt = 0, time.Time{}
		return
	}
	if now.Before(f.retryAt) {
		return
	}
	// The target may be unfit too, so each attempt selects another voter.
	if to := h.nextVoter(f.attempts); to != 0 {
		_ = h.node.Transfer(to) // ErrTransferring: a transfer is in progress
	}
	f.retryAt = now.Add(min(2*h.timeout()<<min(f.attempts, 10), maxTransferPause))
	f.attempts++
}

// nextVoter returns another voter that answers, or 0. Successive attempts return the voters in order of
// their logs, the most up-to-date one first.
func (h *Handler) nextVoter(attempt int) raft.ID {
	status := h.node.Status()
	peers := slices.DeleteFunc(slices.Clone(status.Peers), func(p raft.PeerStatus) bool {
		return !status.Configuration.Voter(p.ID) || !p.Alive
	})
	if len(peers) == 0 {
		return 0
	}
	slices.SortStableFunc(peers, func(a, b raft.PeerStatus) int { return cmp.Compare(b.Match, a.Match) })
	return peers[attempt%len(peers)].ID
}
