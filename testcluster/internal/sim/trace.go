package sim

import (
	"fmt"

	"github.com/rsqld/rsqld/raft"
)

// traceLines is the number of last events that a trace stores as text.
const traceLines = 400

// trace records a run: a hash of all events, and the last events as text.
type trace struct {
	hash uint64
	keep bool
	ring []string
	next int
}

// mix adds values to the hash.
func (t *trace) mix(values ...uint64) {
	for _, v := range values {
		t.hash = (t.hash ^ v) * 0x9e3779b97f4a7c15
		t.hash ^= t.hash >> 29
	}
}

// note adds a line of text. id is the node that it concerns, or 0.
func (w *World) note(id raft.ID, format string, args ...any) {
	if !w.trace.keep {
		return
	}
	line := fmt.Sprintf("%12v  ", w.now)
	if id != 0 {
		line += fmt.Sprintf("%d ", id)
	}
	line += fmt.Sprintf(format, args...)
	t := &w.trace
	if len(t.ring) < traceLines {
		t.ring = append(t.ring, line)
		return
	}
	t.ring[t.next] = line
	t.next = (t.next + 1) % traceLines
}

// lines returns the stored lines, oldest first.
func (t *trace) lines() []string {
	return append(append([]string(nil), t.ring[t.next:]...), t.ring[:t.next]...)
}

// Small is a smaller world with the same violation.
type Small struct {
	Options Options
	// Actions contains the numbers of the remaining actions of the nemesis.
	Actions []int
}

// shrinkRuns limits the number of worlds that Shrink runs.
const shrinkRuns = 400

// Shrink searches for a smaller world that violates the same invariant. It removes actions of the nemesis, first many
// at a time and then fewer, while the violation remains. r is the result of o.
func Shrink(o Options, r Result) Small {
	small := Small{Options: o}
	for action := 1; action <= r.Actions; action++ {
		small.Actions = append(small.Actions, action)
	}
	runs := 0
	fails := func(actions []int) bool {
		runs++
		keep := make(map[int]bool, len(actions))
		for _, action := range actions {
			keep[action] = true
		}
		try := o
		try.Skip = func(action int) bool { return !keep[action] }
		got := Run(try).Violation
		if got == nil || got.Invariant != r.Violation.Invariant {
			return false
		}
		small.Actions, small.Options = actions, try
		return true
	}
	for size := max(len(small.Actions), 1); size > 0 && runs < shrinkRuns; size /= 2 {
		for at := 0; at < len(small.Actions) && runs < shrinkRuns; {
			end := min(at+size, len(small.Actions))
			rest := append(append([]int(nil), small.Actions[:at]...), small.Actions[end:]...)
			if !fails(rest) {
				at = end
			}
		}
	}
	return small
}
