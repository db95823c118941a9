package balance

import (
	"slices"
	"time"
)

// Without Spread, sessions belong at the first seed that works: the user may have named it because it is near. They
// return to it after a failure. Each further failure costs them a delay, so each one lengthens the time for which
// the node must be ready. A failure that has also made a request miss its deadline leads to the longest trial.
const (
	// firstTrial is the time for which a seed must be ready. It grows by trialFactor up to longestTrial, while
	// each failure follows the last trial within trialMemory.
	firstTrial   = 5 * time.Second
	trialFactor  = 12
	longestTrial = 5 * time.Minute
	trialMemory  = 2 * longestTrial
)

// trial is the time in which a place must show that it stays ready.
type trial struct {
	length time.Duration
	// begun is zero unless the trial is running. passed is the end of the last one.
	begun, passed time.Time
}

// begin begins a trial unless one is running.
func (t *trial) begin(now time.Time) {
	if !t.begun.IsZero() {
		return
	}
	if now.Sub(t.passed) > trialMemory {
		t.length = 0
	}
	t.begun, t.length = now, min(max(trialFactor*t.length, firstTrial), longestTrial)
}

// awaitsProof reports whether a successful probe would end the trial of a place.
func (p *place) awaitsProof(now time.Time) bool {
	return !p.trial.begun.IsZero() && min(now.Sub(p.trial.begun), now.Sub(p.recovered)) >= p.trial.length
}

// Left begins a trial of an address that a session does not use, because it is too slow or the stream to it was lost.
// If the session was idle, that loss is all that a client notices of a restart.
func (t *Table) Left(address string, now time.Time) {
	if p := t.place(address); p != nil {
		p.trial.begin(now)
	}
}

// MissedDeadline records that a request which began at an address has ended by its deadline. That counts against the
// address only if it has failed, because a statement can also be slow.
func (t *Table) MissedDeadline(address string) {
	if p := t.place(address); p != nil && p.avoided() {
		p.trial.length = longestTrial
	}
}

// home returns the first seed that is not avoided, or nil if the policy chooses nodes by other rules.
func (t *Table) home() *place {
	if t.policy.Spread || t.policy.Prefer != Any {
		return nil
	}
	for _, p := range t.places {
		if p.seed && !p.avoided() {
			return p
		}
	}
	return nil
}

// UsesLearner reports whether the node of a session is a learner, or the seed to which it would return is one.
func (t *Table) UsesLearner(node uint64) bool {
	home := t.home()
	return slices.ContainsFunc(t.members, func(m Member) bool {
		return m.Learner && (m.ID == node || (home != nil && t.leadsTo(home, m.ID)))
	})
}

// Return returns the seed to which an idle session returns, or "" if it stays. The session has reached its node at the
// time chosen. If the seed has passed no trial since, the session has left it for another reason than a failure, such
// as a write that a learner must not relay.
func (t *Table) Return(s Session, chosen, now time.Time) (address string) {
	p := t.home()
	if p == nil || p.address == s.Address || t.leadsTo(p, s.Node) || !p.works() {
		return ""
	}
	if !t.HasRecovered(p.address, chosen) || now.Sub(t.moved) < MoveInterval {
		return ""
	}
	t.moved = now
	return p.address
}

// HasRecovered reports whether an address has passed a trial since a time. The loss of an older stream then says
// nothing about it.
func (t *Table) HasRecovered(address string, since time.Time) bool {
	p := t.place(address)
	return p != nil && p.trial.begun.IsZero() && p.trial.passed.After(since)
}
