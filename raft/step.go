package raft

import "fmt"

// maxNumber bounds terms and indexes in messages, so that their sums do not overflow.
const maxNumber = 1 << 62

// maxTermJump is the maximum increase of the term by one message. Without it, a faulty peer could exhaust all terms
// with one message.
const maxTermJump = 1 << 32

// Step handles a message from a peer. An error gives the reason why the message was dropped or ignored. The node
// remains usable.
func (n *Node) Step(m Message) error {
	if m == nil {
		return fmt.Errorf("%w: nil", ErrMalformed)
	}
	if err := n.check(m); err != nil {
		return err
	}
	if err := n.refuseRemoved(m); err != nil {
		return err
	}
	// These handlers compare terms themselves: the node does not adopt every higher term of an election.
	switch m := m.(type) {
	case Vote:
		return n.onVote(m)
	case VoteAck:
		return n.onVoteAck(m)
	case Removed:
		return n.onRemoved(m)
	}
	e := m.Header()
	if e.Term < n.hard.Term {
		return n.answerStale(m)
	}
	if e.Term > n.hard.Term {
		n.becomeFollower(e.Term, 0, "higher term")
	}
	switch m := m.(type) {
	case Append:
		return n.onAppend(m)
	case Heartbeat:
		return n.onHeartbeat(m)
	case AppendAck:
		return n.onAppendAck(m)
	case HeartbeatAck:
		return n.onHeartbeatAck(m)
	case TimeoutNow:
		return n.onTimeoutNow(m)
	case ReadIndex:
		return n.onReadIndex(m)
	case ReadIndexAck:
		return n.onReadIndexAck(m)
	}
	return fmt.Errorf("%w: unknown type %T", ErrMalformed, m)
}

// refuseRemoved refuses a message from a removed node and answers with Removed. Otherwise a removed node could prevent
// elections with higher terms. Messages of a leader that removes itself are accepted until it has transferred its
// leadership. Removed itself is left to onRemoved, or two removed nodes would answer each other for ever.
func (n *Node) refuseRemoved(m Message) error {
	e := m.Header()
	if _, notice := m.(Removed); notice || e.Term < n.hard.Term || e.From == n.leader && e.Term == n.hard.Term {
		return nil // a message of an older term has no effect
	}
	if !contains(n.configurations.activeAt(n.log.commit).Configuration.Removed, e.From) {
		return nil
	}
	n.sendRemoved(e.From)
	return fmt.Errorf("%w: %T from %d", errRemovedSender, m, e.From)
}

// answerStale answers requests of an older term, so that a leader of an older term steps down. Without the answer, a
// node with a higher term could never rejoin: it ignores the leader, and the others ignore its requests for votes
// (etcd#8501).
func (n *Node) answerStale(m Message) error {
	e := m.Header()
	switch m := m.(type) {
	case Append:
		n.send(AppendAck{Envelope: n.to(e.From), Rejected: true, Prev: m.Prev.Index})
	case Heartbeat:
		n.send(HeartbeatAck{Envelope: n.to(e.From)})
	case ReadIndex:
		n.send(ReadIndexAck{Envelope: n.to(e.From), Seq: m.Seq, Rejected: true})
	}
	return fmt.Errorf("%w: %T of term %d from %d, now %d", errStaleTerm, m, e.Term, e.From, n.hard.Term)
}

// check returns an error if no correct peer sends such a message.
func (n *Node) check(m Message) error {
	e := m.Header()
	if e.To != n.config.ID || e.From == 0 || e.From == e.To {
		return fmt.Errorf("%w: %T from %d to %d, this is %d", ErrMalformed, m, e.From, e.To, n.config.ID)
	}
	// A new node without a configuration accepts any term.
	if e.Term >= maxNumber || e.Term > n.hard.Term+maxTermJump && len(n.configuration().Members()) > 0 {
		return fmt.Errorf("%w: %T of term %d, now %d", ErrMalformed, m, e.Term, n.hard.Term)
	}
	if t := electionTicksOf(m); t < 0 || t > maxElectionTicks {
		return fmt.Errorf("%w: %T with an election timeout of %d ticks", ErrMalformed, m, t)
	}
	switch m := m.(type) {
	case VoteAck:
		return nil // a new node refuses votes in term 0
	case Vote:
		if m.Last.Term >= e.Term || (m.Last.Index == 0) != (m.Last.Term == 0) {
			return fmt.Errorf("%w: vote for term %d with a log that ends at %s", ErrMalformed, e.Term, m.Last)
		}
	case Append:
		if err := m.check(); err != nil {
			return fmt.Errorf("%w: append from %d: %w", ErrMalformed, e.From, err)
		}
	case Heartbeat:
		if !m.Match.possibleIn(e.Term) || !m.Commit.possibleIn(e.Term) {
			return fmt.Errorf("%w: heartbeat of term %d for %s, %s is committed", ErrMalformed, e.Term, m.Match, m.Commit)
		}
	case TimeoutNow:
		if !m.Last.possibleIn(e.Term) {
			return fmt.Errorf("%w: leadership transfer in term %d with a log that ends at %s", ErrMalformed, e.Term, m.Last)
		}
	}
	if e.Term == 0 {
		return fmt.Errorf("%w: %T without a term", ErrMalformed, m)
	}
	return nil
}

// possibleIn reports whether the log of a leader of term can hold the entry. It returns true for the zero id.
func (id EntryID) possibleIn(term Term) bool {
	return (id.Index == 0) == (id.Term == 0) && id.Index < maxNumber && id.Term <= term
}

// check returns an error if the log of a leader of the message's term cannot hold Prev and the entries.
func (m *Append) check() error {
	if (m.Prev.Index == 0) != (m.Prev.Term == 0) || m.Prev.Index >= maxNumber {
		return fmt.Errorf("previous entry %s", m.Prev)
	}
	before := m.Prev
	for i := range m.Entries {
		e := &m.Entries[i]
		if e.ID.Index != before.Index+1 || e.ID.Term < max(before.Term, 1) {
			return fmt.Errorf("entry %s after %s", e.ID, before)
		}
		before = e.ID
		switch e.Kind {
		case EntryCommand, EntryNoop:
		case EntryConfiguration:
			if c, err := DecodeConfiguration(e.Data); err != nil {
				return fmt.Errorf("entry %s: %w", e.ID, err)
			} else if err := c.validate(); err != nil {
				return fmt.Errorf("entry %s: %w", e.ID, err)
			}
		default:
			return fmt.Errorf("entry %s of kind %d", e.ID, e.Kind)
		}
	}
	if before.Term > m.Term {
		return fmt.Errorf("entry %s from a leader of term %d", before, m.Term)
	}
	return nil
}

// to returns the envelope of a message to id in the current term.
func (n *Node) to(id ID) Envelope {
	return Envelope{From: n.config.ID, To: id, Term: n.hard.Term}
}
