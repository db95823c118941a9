package quorum

import (
	"math"
	"slices"
)

// Majority is a group of voters with distinct ids. More than half of them are a quorum.
type Majority[ID comparable] []ID

// Size returns the number of voters in a quorum, or 0 for a group without members.
func (m Majority[ID]) Size() int {
	if len(m) == 0 {
		return 0
	}
	return len(m)/2 + 1
}

// Committed returns the highest value that a quorum has reached. of returns the value that a voter has reached. A group
// without members returns math.MaxUint64, the neutral element of Joint.Committed.
//
// In ascending order, the value at position len - Size() has been reached by the last Size() voters.
func (m Majority[ID]) Committed(of func(ID) uint64) uint64 {
	if len(m) == 0 {
		return math.MaxUint64
	}
	// Groups of up to eight voters need no allocation.
	var room [8]uint64
	values := room[:0]
	for _, id := range m {
		values = append(values, of(id))
	}
	slices.Sort(values)
	return values[len(values)-m.Size()]
}

// Tally returns the state of an election. of returns the answer of a voter. The result for a group without members is
// Won.
func (m Majority[ID]) Tally(of func(ID) Answer) Result {
	granted, open := 0, 0
	for _, id := range m {
		switch of(id) {
		case Granted:
			granted++
		case Silent:
			open++
		}
	}
	switch {
	case granted >= m.Size():
		return Won
	case granted+open >= m.Size():
		return Open
	default:
		return Lost
	}
}

// Joint is a pair of groups that must both agree. Outside a joint configuration Outgoing has no members.
type Joint[ID comparable] struct {
	Incoming Majority[ID]
	Outgoing Majority[ID]
}

// Committed returns the highest value that a quorum of both groups has reached.
func (j Joint[ID]) Committed(of func(ID) uint64) uint64 {
	return min(j.Incoming.Committed(of), j.Outgoing.Committed(of))
}

// Tally returns the state of an election that must be won in both groups: one loss loses it, two wins win it.
func (j Joint[ID]) Tally(of func(ID) Answer) Result {
	return min(j.Incoming.Tally(of), j.Outgoing.Tally(of))
}

// Answer is the answer of a voter in an election.
type Answer uint8

const (
	// Silent voters have not answered yet.
	Silent Answer = iota
	// Granted is a vote for the candidate.
	Granted
	// Refused is a vote against the candidate. It is final.
	Refused
)

// Result is the state of an election. The order of the constants matters: the result of a joint election is the minimum
// of the results of its two groups.
type Result uint8

const (
	// Lost means that the silent voters cannot complete a quorum.
	Lost Result = iota
	// Open means that the result depends on the silent voters.
	Open
	// Won means that a quorum has granted its votes.
	Won
)

func (r Result) String() string {
	return [...]string{"lost", "open", "won"}[r]
}
