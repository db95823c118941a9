package raft

import (
	"cmp"
	"fmt"
)

// ID identifies a node and its disk. The log assigns ids and never reuses them. Zero identifies no node.
type ID uint64

// Term numbers elections (paper §5.1). At most one leader exists in a term.
type Term uint64

// Index numbers the entries of the log from 1. Zero is the position before the first entry.
type Index uint64

// Seq is the sequence number of a Write. Writes complete in this order.
type Seq uint64

// ReadID identifies a call of Read. It is only used between a Node and its driver.
type ReadID uint64

// EntryID is the identity of an entry: two entries with the same id are the same entry (Log Matching, paper §5.3).
type EntryID struct {
	Term  Term
	Index Index
}

// Compare orders ids as votes do (paper §5.4.1): by term, then by index.
func (id EntryID) Compare(other EntryID) int {
	return cmp.Or(cmp.Compare(id.Term, other.Term), cmp.Compare(id.Index, other.Index))
}

func (id EntryID) String() string { return fmt.Sprintf("%d/%d", id.Term, id.Index) }

// EntryKind is the type of an entry's data.
type EntryKind uint8

const (
	// EntryCommand holds a command of the state machine, opaque to this package.
	EntryCommand EntryKind = iota
	// EntryNoop is the empty entry that a leader appends when its term begins (§6.4).
	EntryNoop
	// EntryConfiguration holds an encoded Configuration, which takes effect when it is appended (§4.1).
	EntryConfiguration
)

func (k EntryKind) String() string {
	if k > EntryConfiguration {
		return fmt.Sprintf("EntryKind(%d)", uint8(k))
	}
	return [...]string{"command", "noop", "configuration"}[k]
}

// Entry is an entry of the log. The core, the durable log, the network and the state machine share Data, which must not
// be modified.
type Entry struct {
	ID   EntryID
	Kind EntryKind
	Data []byte
}

// HardState is the state that must survive a restart. Every durable record contains it.
type HardState struct {
	// Term is the highest term seen. It never decreases.
	Term Term
	// Vote is the candidate that received this node's vote in Term, or zero. Only a new term clears it.
	Vote ID
	// Acked is zero unless the log lost records. Then it is the newest entry that this node may have acknowledged.
	// Until the node's own log reaches Acked again, the node votes only for candidates whose log does.
	Acked EntryID
}

// Range contains the indexes First … Last. It is empty if Last < First. The zero Range is also empty, because no entry
// has index 0.
type Range struct{ First, Last Index }

// Len returns the number of indexes in the range.
func (r Range) Len() int {
	if r.First == 0 || r.Last < r.First {
		return 0
	}
	return int(r.Last-r.First) + 1
}

func (r Range) String() string { return fmt.Sprintf("[%d,%d]", r.First, r.Last) }

// Role is the role of a node in its term (paper fig. 4, with the pre-candidate of §9.6).
type Role uint8

const (
	Follower Role = iota
	PreCandidate
	Candidate
	Leader
)

func (r Role) String() string {
	return [...]string{"follower", "pre-candidate", "candidate", "leader"}[r]
}

// Machine is a replicated state machine. One goroutine makes all its calls.
type Machine interface {
	// Apply executes committed entries of all kinds in order and returns one result per executed entry, nil for entries
	// that are not commands. It may execute only the first entries if all would take too long. The next call then
	// contains the remaining ones. An error reports a failure of the environment, such as a full disk. Then Apply has
	// executed a prefix of the entries, and Base returns its end. An invalid command is not an error: its result
	// reports the failure and is the same on every replica.
	Apply([]Entry) ([]Result, error)
	// Base returns the newest entry in the durable state, and the configuration as of that entry.
	Base() (Base, error)
}

// Result is the result of one command. Its type is defined by the state machine.
type Result any

// Base is the position in the log that the state of a machine corresponds to. The log may begin after it.
type Base struct {
	Applied EntryID
	// Configuration is the newest one applied, ConfigurationIndex the index of its entry. Both are zero before the
	// first one.
	ConfigurationIndex Index
	Configuration      Configuration
}

// Transport sends messages to peers. Send never blocks: it drops a message that cannot be queued.
type Transport interface {
	Send(Message)
}
