package heal

import (
	"slices"

	"github.com/rsqld/rsqld/db/internal/engine"
	"github.com/rsqld/rsqld/db/internal/engine/verdict"
	"github.com/rsqld/rsqld/raft"
)

// testimony contains the result of engine.Set.DoubtAt at each node that knows one.
type testimony map[raft.ID]int

// with returns those of some nodes that have given an answer.
func (t testimony) with(answer int, nodes []raft.ID) (found []raft.ID) {
	for _, id := range nodes {
		if given, known := t[id]; known && given == answer {
			found = append(found, id)
		}
	}
	return found
}

func (t testimony) hasMajority(answer int, voters []raft.ID) bool {
	return len(t.with(answer, voters)) > len(voters)/2
}

// hearing is one round of answers about a doubt with a Case.
type hearing struct {
	doubt *engine.DoubtError
	// status is that of this node before it has asked.
	status    raft.Status
	witnesses []raft.ID
	answers   testimony
	// wasRefuted reports that an earlier round had an executor.
	wasRefuted bool
}

// executor returns a node whose success this one must adopt, or 0. A follower waits for its leader, which may not have
// heard of that success and may append a verdict. A former leader knows that it has not.
func (h *hearing) executor() raft.ID {
	past := h.answers.with(verdict.Executed, h.witnesses)
	if h.doubt.Case.IsFailure {
		past = append(h.answers.with(verdict.Replaced, h.witnesses), past...)
	}
	switch {
	case slices.Contains(past, h.status.Leader):
		return h.status.Leader
	case past != nil && (h.status.Role == raft.Leader || h.wasRefuted || !h.doubt.Case.CanFail()):
		return past[0]
	}
	return 0
}

// silent returns the witnesses without an answer.
func (h *hearing) silent() []raft.ID {
	return slices.DeleteFunc(slices.Clone(h.witnesses), func(id raft.ID) bool {
		_, known := h.answers[id]
		return known
	})
}

// permitsVerdict reports whether this node leads, and has proof that no client was told of a success. For a
// known error it suffices that a majority has it, and that this node has heard of no success.
func (h *hearing) permitsVerdict() bool {
	switch {
	case h.status.Role != raft.Leader, !h.doubt.Case.CanFail(), h.answers.with(verdict.Executed, h.witnesses) != nil:
		return false
	case h.answers[h.status.ID] != h.doubt.Extended: // its own database is in question
		return false
	case len(h.silent()) == 0:
		return true
	}
	return (h.doubt.Case.IsKnown || h.status.Term == h.doubt.Case.Entry.Term) && !h.wasRefuted &&
		h.answers.hasMajority(h.doubt.Extended, h.status.Configuration.Voters)
}
