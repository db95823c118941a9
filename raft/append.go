package raft

import "fmt"

// follow accepts the sender of an Append or Heartbeat of the current term as its leader.
func (n *Node) follow(e Envelope) error {
	if e.From == n.rival {
		return errRival
	}
	if n.role == Leader && n.onlyVoter() && !n.configuration().Member(e.From) {
		// Different configurations elected both leaders, because the disk of this node returned to an older state.
		n.diverge(e.From)
	} else if n.role == Leader || n.leader != 0 && n.leader != e.From {
		return fmt.Errorf("%w: %d claims to lead term %d, as does %d", ErrMalformed, e.From, e.Term, n.leader)
	}
	if n.role != Follower || n.leader == 0 {
		n.becomeFollower(n.hard.Term, e.From, "heard a leader")
	}
	n.leaderContact()
	return nil
}

// onAppend handles entries from the leader (AppendEntries, paper fig. 2).
func (n *Node) onAppend(m Append) error {
	if err := n.follow(m.Envelope); err != nil {
		return err
	}
	n.adoptTimeout(m.ElectionTicks)
	// The acknowledgement covers the entries of this message and not the whole log: later entries may be those of
	// another leader (CCF#6016).
	match := m.Prev.Index + Index(len(m.Entries))
	prev, entries := n.skipCommitted(m.Prev, m.Entries)
	if err := n.compareHistory(m.From, prev); err != nil {
		return err
	}
	if n.diverged {
		return n.requestSnapshot(m)
	}
	last := n.lastOfTerm()
	if prev.Index > n.log.commit && !n.log.holds(prev) {
		n.send(AppendAck{
			Envelope: n.to(m.From), Rejected: true,
			Prev: m.Prev.Index, Hint: n.hint(m.Prev), Round: m.Round, Last: last,
		})
		return nil
	}
	if err := n.takeEntries(entries); err != nil {
		return err
	}
	n.commitTo(min(m.Commit, match))
	n.reportedExpecting = n.expecting
	n.promise(AppendAck{Envelope: n.to(m.From), Match: match, Round: m.Round, Expecting: n.expecting, Last: last})
	return nil
}

// SetExpecting sets whether clients of this node wait for entries. Meanwhile the leader sends this node each new entry
// and commit index immediately.
func (n *Node) SetExpecting(expecting bool) {
	begins := expecting && !n.expecting
	n.expecting = expecting
	// The leader may have committed entries that this node acknowledged before, or may defer entries.
	delayed := n.log.commit < n.log.last.Index || n.config.Thrifty && !n.reportedExpecting
	if begins && delayed && n.role == Follower && n.leader != 0 {
		n.reportedExpecting = true
		n.send(AppendAck{Envelope: n.to(n.leader), Expecting: true}) // Match is zero, which is always true
	}
}

// skipCommitted returns the part of a message that follows the commit index. The leader holds the same committed
// entries, and this log may have compacted them. If all entries are committed, the result has none and its prev is
// below commit.
func (n *Node) skipCommitted(prev EntryID, entries []Entry) (EntryID, []Entry) {
	if prev.Index >= n.log.commit {
		return prev, entries
	}
	skip := min(int(n.log.commit-prev.Index), len(entries))
	if skip > 0 {
		prev = entries[skip-1].ID
	}
	return prev, entries[skip:]
}

// takeEntries appends the entries that the log lacks. Only a conflict truncates the log, from the first conflicting
// entry on: a message that ends before the log may be an old one, and this node may have acknowledged the entries after
// it.
func (n *Node) takeEntries(entries []Entry) error {
	for len(entries) > 0 && n.log.holds(entries[0].ID) {
		entries = entries[1:]
	}
	if len(entries) == 0 {
		return nil
	}
	if first := entries[0].ID; first.Index <= n.log.last.Index {
		if first.Index <= n.log.commit {
			return fmt.Errorf("%w: %s conflicts with a committed entry", ErrMalformed, first)
		}
		n.cutLog(first.Index)
	}
	n.appendEntries(entries)
	return nil
}

// hint returns the newest entry that this log can share with a log that holds rejected, or zero.
func (n *Node) hint(rejected EntryID) EntryID {
	if hint := n.log.lastBefore(rejected); hint.Term != 0 {
		return hint
	}
	return EntryID{}
}

// onHeartbeat processes a heartbeat. It commits entries up to those that this node has acknowledged to the leader: only
// for these it is known that both logs are equal.
func (n *Node) onHeartbeat(m Heartbeat) error {
	// A leader with a disk from the time when it was the only voter commits without asking the present voters.
	mayBeOld := m.Alone && n.configuration().Voter(n.config.ID)
	if m.Commit.Term == m.Term && !mayBeOld {
		n.rival, n.chosen = 0, m.Term
	}
	if err := n.follow(m.Envelope); err != nil {
		return err
	}
	n.adoptTimeout(m.ElectionTicks)
	if n.known.Compare(m.Commit) < 0 {
		n.known = m.Commit
	}
	if err := n.compareHistory(m.From, m.Commit); err != nil {
		return err
	}
	// A heartbeat that arrives after the snapshot names an entry before the base.
	if m.Foreign > n.log.base.Index {
		if mayBeOld {
			return n.desert(m.From)
		}
		n.diverge(m.From)
	}
	if n.diverged {
		n.send(HeartbeatAck{Envelope: n.to(m.From), Round: m.Round, Last: n.log.last.Index, Diverged: true})
	} else if !m.Silent {
		n.send(HeartbeatAck{Envelope: n.to(m.From), Round: m.Round, Last: n.lastOfTerm()})
	}
	if !n.diverged && n.retains(m.From, m.Match) {
		n.commitTo(min(m.Commit.Index, m.Match.Index))
	}
	return nil
}
