package wire

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"unicode/utf8"

	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// maxIndex bounds the indexes in messages, so that calculations with them do not overflow.
const maxIndex raft.Index = math.MaxInt64

// checkPeer returns an error for a message that no correct node sends. It checks only the message itself; package raft
// compares it with the state of the receiver.
func checkPeer(incarnation uint64, m raft.Message) error {
	if m == nil {
		return fmt.Errorf("%w: nil", ErrPeerMessage)
	}
	e := m.Header()
	switch {
	case e.From == 0 || e.To == 0:
		return fmt.Errorf("%w: from node %d to node %d, but ids begin at 1", ErrPeerMessage, e.From, e.To)
	case e.From == e.To:
		return fmt.Errorf("%w: node %d sends to itself", ErrPeerMessage, e.From)
	case incarnation == 0:
		return fmt.Errorf("%w: incarnation is zero", ErrPeerMessage)
	}
	if problem := checkBody(e, m); problem != "" {
		return fmt.Errorf("%w: %s", ErrPeerMessage, problem)
	}
	return nil
}

// checkBody returns what is wrong with the fields of the message type, or "".
func checkBody(e raft.Envelope, m raft.Message) string {
	switch m := m.(type) {
	case raft.Append:
		return checkAppend(m)
	case raft.AppendAck:
		return checkAppendAck(m)
	case raft.Heartbeat:
		return cmp.Or(needTerm(e), checkID("match", m.Match), notNewer("match", m.Match, e.Term),
			checkID("commit", m.Commit), notNewer("commit", m.Commit, e.Term))
	case raft.Vote:
		return cmp.Or(needTerm(e), checkID("last", m.Last), notNewer("last", m.Last, e.Term))
	case raft.TimeoutNow:
		return cmp.Or(needTerm(e), checkID("last", m.Last), notNewer("last", m.Last, e.Term), checkIndex("commit", m.Commit))
	case raft.ReadIndexAck:
		return checkIndex("its", m.Index)
	case raft.Removed:
		return checkIndex("its", m.Index)
	case raft.HeartbeatAck, raft.VoteAck, raft.ReadIndex, Clock:
		return ""
	}
	return fmt.Sprintf("a %T is of an unknown kind", m)
}

func checkAppend(m raft.Append) string {
	if problem := cmp.Or(needTerm(m.Envelope), checkID("prev", m.Prev), notNewer("prev", m.Prev, m.Term),
		checkIndex("commit", m.Commit), checkIndex("last", m.Prev.Index+raft.Index(len(m.Entries)))); problem != "" {
		return problem
	}
	previous := m.Prev
	for i, entry := range m.Entries {
		switch {
		case entry.ID.Index != previous.Index+1:
			return fmt.Sprintf("entry %d has index %d and follows index %d", i, entry.ID.Index, previous.Index)
		case entry.ID.Term == 0 || entry.ID.Term < previous.Term || entry.ID.Term > m.Term:
			return fmt.Sprintf("entry %d has term %d, behind term %d in an append of term %d", i, entry.ID.Term, previous.Term, m.Term)
		case entry.Kind > raft.EntryConfiguration:
			return fmt.Sprintf("entry %d has the unknown kind %d", i, entry.Kind)
		case len(entry.Data) > maxEntry:
			return fmt.Sprintf("entry %d has %d bytes, but at most %d are allowed", i, len(entry.Data), maxEntry)
		}
		previous = entry.ID
	}
	return ""
}

func checkAppendAck(m raft.AppendAck) string {
	switch {
	case !m.Rejected && (m.Lost || m.Diverged):
		return "lost or diverged is set without a rejection"
	case m.Rejected && m.Match != 0:
		return fmt.Sprintf("a rejection has match %d", m.Match)
	case m.Rejected && m.Hint.Index > m.Prev:
		return fmt.Sprintf("a rejection of index %d has the later hint %v", m.Prev, m.Hint)
	}
	return cmp.Or(needTerm(m.Envelope), checkIndex("match", m.Match), checkIndex("prev", m.Prev), checkID("hint", m.Hint))
}

// needTerm returns a problem if the term is zero, although the sender must have one as a candidate, a leader or a
// follower.
func needTerm(e raft.Envelope) string {
	if e.Term == 0 {
		return "term is zero"
	}
	return ""
}

func checkIndex(what string, index raft.Index) string {
	if index > maxIndex {
		return fmt.Sprintf("%s index %d is greater than %d", what, index, maxIndex)
	}
	return ""
}

// checkID returns a problem if only one of index and term is zero.
func checkID(what string, id raft.EntryID) string {
	if (id.Term == 0) != (id.Index == 0) {
		return fmt.Sprintf("%s is %v", what, id)
	}
	return checkIndex(what, id.Index)
}

func notNewer(what string, id raft.EntryID, term raft.Term) string {
	if id.Term > term {
		return fmt.Sprintf("%s is %v, but the term of the message is only %d", what, id, term)
	}
	return ""
}

// errArguments is wrapped by errors about the arguments of a statement.
var errArguments = errors.New("malformed arguments")

// CheckArguments returns an error if the arguments of a statement are not a packed row, or if there are fewer values
// than names. The node that executes the SQL checks the number of arguments.
func CheckArguments(s *sqlpb.Statement) error {
	count, err := CountValues(s.GetArgs())
	if err != nil {
		return fmt.Errorf("%w: %w", errArguments, err)
	}
	if len(s.GetNames()) > count {
		return fmt.Errorf("%w: %d names for %d values", errArguments, len(s.GetNames()), count)
	}
	if i := slices.Index(s.GetNames(), ""); i >= 0 {
		return fmt.Errorf("%w: name %d is empty", errArguments, i+1)
	}
	return nil
}

// NewControl returns a Control request. Its arguments may contain any bytes.
func NewControl(id uint64, verb string, args ...string) *sqlpb.Control {
	c := &sqlpb.Control{Id: id, Verb: verb}
	if !slices.ContainsFunc(args, func(arg string) bool { return !utf8.ValidString(arg) }) {
		c.Args = args
		return c
	}
	for _, arg := range args {
		c.Data = append(c.Data, []byte(arg))
	}
	return c
}

// ControlArgs returns the arguments of a Control request.
func ControlArgs(c *sqlpb.Control) []string {
	args := slices.Clone(c.Args)
	for _, arg := range c.Data {
		args = append(args, string(arg))
	}
	return args
}
