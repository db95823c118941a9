package raft

import (
	"fmt"
	"slices"

	"github.com/rsqld/rsqld/raft/internal/tracker"
)

// Membership is a change of the configuration in one step (§4.3). It may name any number of nodes, each once. For
// example, it replaces a voter by promoting one node and removing another.
type Membership struct {
	// AddLearners contains new nodes. A node becomes a voter only after it has received the log as a learner.
	AddLearners []ID
	// Promote contains learners that become voters.
	Promote []ID
	// Demote contains voters that become learners.
	Demote []ID
	// Remove contains members to remove. Their ids are never reused.
	Remove []ID
}

// Change appends a new configuration, which is active immediately, and returns the id of its entry. The change is
// complete when the newest configuration is committed and not joint. Until then, removed voters must keep running.
//
// A change of voters uses a joint configuration (§4.3), in which both majorities decide. The leader leaves it as soon
// as it is committed. A change of a single voter would not need it (§4.1), but a single rule is easier to prove and to
// test, and costs only one more entry. A change of learners alone changes no majority and needs one entry.
//
// Change requires that the previous change is committed and that the leader has committed an entry of its own term.
// Without the second condition, leaders of different terms could change the same configuration in ways whose majorities
// do not overlap (raft-dev, 2015).
func (n *Node) Change(m Membership) (EntryID, error) {
	switch {
	case n.role != Leader:
		return EntryID{}, ErrNotLeader
	case n.lead.transferee != 0 || n.lead.leaving != 0:
		return EntryID{}, ErrTransferring
	}
	active := n.configurations.active()
	if active.Configuration.Joint() || !n.settled(active) {
		return EntryID{}, ErrChangePending
	}
	next, err := active.Configuration.change(m)
	if err != nil {
		return EntryID{}, err
	}
	for _, id := range m.Promote {
		if !n.caughtUp(n.peer(id)) {
			return EntryID{}, fmt.Errorf("promoting %d: %w", id, ErrNotCaughtUp)
		}
	}
	return n.appendConfiguration(next), nil
}

// settled reports whether another configuration may follow active: active and an entry of this term are committed.
func (n *Node) settled(active *ConfigurationAt) bool {
	return active.Index <= n.log.commit && n.ownTermCommitted()
}

func (n *Node) appendConfiguration(next Configuration) EntryID {
	data, _ := next.AppendBinary(nil) // the error is always nil
	return n.lead.append(n, EntryConfiguration, data)
}

// change returns the configuration after applying m. It is joint if the voters change.
func (c Configuration) change(m Membership) (Configuration, error) {
	if err := c.permits(m); err != nil {
		return Configuration{}, err
	}
	leave := slices.Concat(m.Demote, m.Remove)
	next := Configuration{
		Voters:       changed(c.Voters, m.Promote, leave),
		Learners:     changed(c.Learners, m.AddLearners, slices.Concat(m.Promote, m.Remove)),
		LearnersNext: changed(nil, m.Demote, nil),
	}
	switch {
	case len(next.Voters) == 0:
		return Configuration{}, ErrLastVoter
	case !slices.Equal(next.Voters, c.Voters):
		next.Outgoing = c.Voters
	}
	if members := len(next.Members()); members > MaxMembers {
		return Configuration{}, fmt.Errorf("%w: %d, the maximum is %d", ErrTooManyMembers, members, MaxMembers)
	}
	next.Removed = c.removedBy(&next)
	return next, nil
}

// permits returns an error if m cannot be applied to c, which is not joint.
func (c *Configuration) permits(m Membership) error {
	named := slices.Concat(m.AddLearners, m.Promote, m.Demote, m.Remove)
	if once := changed(nil, named, nil); len(once) == 0 || once[0] == 0 || len(once) < len(named) {
		return ErrUnsupportedChange
	}
	removed := func(id ID) bool { return contains(c.Removed, id) }
	for _, rule := range []struct {
		doing   string
		ids     []ID
		are     func(ID) bool
		want    bool
		refusal error
	}{
		{"adding", m.AddLearners, c.Member, false, ErrMember},
		{"adding", m.AddLearners, removed, false, ErrReused},
		{"promoting", m.Promote, c.Learner, true, ErrNotLearner},
		{"demoting", m.Demote, c.Voter, true, ErrNotVoter},
		{"removing", m.Remove, c.Member, true, ErrNotMember},
	} {
		for _, id := range rule.ids {
			if rule.are(id) != rule.want {
				return fmt.Errorf("%s %d: %w", rule.doing, id, rule.refusal)
			}
		}
	}
	return nil
}

// changed returns the sorted union of ids and add without the ids of drop.
func changed(ids, add, drop []ID) []ID {
	all := slices.Concat(ids, add)
	slices.Sort(all)
	return slices.DeleteFunc(slices.Compact(all), func(id ID) bool { return slices.Contains(drop, id) })
}

// leave returns the configuration that follows the joint configuration c.
func (c Configuration) leave() Configuration {
	next := Configuration{Voters: c.Voters, Learners: changed(c.Learners, c.LearnersNext, nil)}
	next.Removed = c.removedBy(&next)
	return next
}

// removedBy returns the removed ids of next, which follows c.
func (c *Configuration) removedBy(next *Configuration) []ID {
	removed := changed(c.Removed, c.Members(), next.Members())
	return removed[max(0, len(removed)-MaxRemoved):]
}

// leaveJoint ends a joint configuration, which a former leader may have begun, as soon as that is allowed. It waits for
// the end of a leadership transfer.
func (n *Node) leaveJoint() {
	active := n.configurations.active()
	if n.role == Leader && active.Configuration.Joint() && n.settled(active) && n.lead.transferee == 0 {
		n.appendConfiguration(active.Configuration.leave())
	}
}

// configurationCommitted is called when one or more configurations are committed. after is the newest of them, and
// before is the previously committed one.
func (n *Node) configurationCommitted(before *Configuration, after *ConfigurationAt) {
	if n.role == Leader {
		// Removed nodes receive no entries. If this message is lost, the answer to their next request for votes repeats
		// it.
		for _, id := range changed(before.Members(), nil, after.Configuration.Members()) {
			if id != n.config.ID {
				n.sendRemoved(id)
			}
		}
	}
	switch {
	case n.role == Leader && !after.Configuration.Voter(n.config.ID):
		// This leader did not count itself for the commitment (§4.2.2). The transfer also informs the other nodes of
		// the commitment.
		n.lead.leaving = after.Index
		if n.lead.transferee == 0 && n.Transfer(0) != nil {
			n.becomeFollower(n.hard.Term, 0, "no longer a voter")
		}
	case before.Member(n.config.ID) && !after.Configuration.Member(n.config.ID):
		// A new node that receives entries from before it joined is in neither configuration.
		n.emit(WasRemoved{Index: after.Index})
	}
}

// sendRemoved informs a node of its removal. It sends nothing to an id that is unknown here, because this node may lack
// the entry that adds it.
func (n *Node) sendRemoved(id ID) {
	committed := n.configurations.activeAt(n.log.commit)
	if contains(committed.Configuration.Removed, id) {
		n.send(Removed{Envelope: n.to(id), Index: committed.Index})
	}
}

// onRemoved handles the notice that this node was removed. Only a newer committed configuration overrides it: an
// uncommitted one may come from a leader that failed, and a new node may not have received any.
func (n *Node) onRemoved(m Removed) error {
	if !n.believesRemoval(m.From) {
		return fmt.Errorf("%w: %d, which is no voter, reports the removal of this node", ErrIgnored, m.From)
	}
	committed := n.configurations.activeAt(n.log.commit).Index
	if m.Index <= max(committed, n.removedAt) {
		return fmt.Errorf("%w: removed by the configuration of %d, committed is that of %d", ErrStale, m.Index, committed)
	}
	n.removedAt = m.Index
	n.emit(WasRemoved{Index: m.Index})
	if n.role == PreCandidate || n.role == Candidate {
		n.becomeFollower(n.hard.Term, 0, "removed")
	}
	return nil
}

// believesRemoval reports whether a node may tell this one that it was removed. A removed node soon hears no leader,
// and by then its learners and nodes that it does not know may be the voters. Only a node that leads alone from an old
// disk never loses its leader.
func (n *Node) believesRemoval(from ID) bool {
	switch c := n.configuration(); {
	case from == n.leader || contains(n.voters, from):
		return true
	case contains(n.configurations.activeAt(n.log.commit).Configuration.Removed, from):
		return false
	default:
		return !n.sticky() || n.onlyVoter() && !c.Member(from)
	}
}

// maxSlowRounds is the number of consecutive slow rounds after which the node emits LearnerLags.
const maxSlowRounds = 10

// catchUpRound measures whether a learner catches up with a growing log (§4.2.1). In a round the learner receives the
// entries that the log held when the round began. A round shorter than T shows that promoting the learner delays
// commitment by at most T. Rounds begin and end with a tick.
type catchUpRound struct {
	// goal is the index that ends the round, since the tick at which the round began.
	goal  Index
	since uint64
	// fast reports whether the last complete round was shorter than T. slow counts consecutive rounds that were not.
	fast bool
	slow int
}

// tickCatchUp begins the next round of a peer when the current one has ended. §4.2.1 aborts the membership change after
// a number of slow rounds. Here no change waits for the learner, so the node only emits an event.
func (n *Node) tickCatchUp(p *peer) {
	if p.match() < p.catchUp.goal {
		return
	}
	p.catchUp.slow++
	if p.catchUp.fast = n.now-p.catchUp.since < n.answerTimeout(p); p.catchUp.fast {
		p.catchUp.slow = 0
	}
	if p.catchUp.slow == maxSlowRounds {
		n.emit(LearnerLags{ID: p.id, Behind: n.log.last.Index - p.match()})
	}
	p.catchUp.goal, p.catchUp.since = n.log.last.Index, n.now
}

// caughtUp reports whether a peer follows closely enough to vote: it answers, its last round was fast, and the current
// round is not slow yet.
func (n *Node) caughtUp(p *peer) bool {
	return p.progress.State() == tracker.Replicate && n.alive(p) &&
		p.catchUp.fast && (p.match() >= p.catchUp.goal || n.now-p.catchUp.since < n.answerTimeout(p))
}
