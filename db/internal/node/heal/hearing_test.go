package heal

import (
	"testing"

	"github.com/rsqld/rsqld/db/internal/engine"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/verdict"
	"github.com/rsqld/rsqld/raft"
)

// Node 1 of three voters cannot execute an entry of term 2.
func TestHearing(t *testing.T) {
	const mine, other, executed = 779, verdict.Panicked, verdict.Executed
	for name, test := range map[string]struct {
		leader     raft.ID
		term       raft.Term
		answers    testimony
		wasRefuted bool
		isNoop     bool
		isKnown    bool
		permits    bool
		executor   raft.ID
	}{
		"alone":                     {leader: 1, term: 2, answers: testimony{1: mine}},
		"majority":                  {leader: 1, term: 2, answers: testimony{1: mine, 2: mine}, permits: true},
		"majority, not alike":       {leader: 1, term: 2, answers: testimony{1: mine, 2: other}},
		"majority, later term":      {leader: 1, term: 3, answers: testimony{1: mine, 2: mine}},
		"majority without leader":   {leader: 1, term: 2, answers: testimony{2: mine, 3: mine}},
		"majority, executor silent": {leader: 1, term: 2, answers: testimony{1: mine, 2: mine}, wasRefuted: true},
		"all, later term":           {leader: 1, term: 3, answers: testimony{1: mine, 2: other, 3: mine}, permits: true},
		"all, no command":           {leader: 1, term: 2, answers: testimony{1: mine, 2: mine, 3: mine}, isNoop: true},
		"all, as a follower":        {leader: 2, term: 2, answers: testimony{1: mine, 2: mine, 3: mine}},
		"one success":               {leader: 1, term: 2, answers: testimony{1: mine, 2: mine, 3: executed}, executor: 3},
		"success of the leader":     {leader: 3, term: 2, answers: testimony{1: mine, 3: executed}, executor: 3},
		"success of a follower":     {leader: 2, term: 2, answers: testimony{1: mine, 3: executed}},
		"as a former leader":        {leader: 2, term: 3, answers: testimony{3: executed}, wasRefuted: true, executor: 3},
		"verdict under way":         {leader: 2, term: 2, answers: testimony{1: mine, 2: verdict.Replaced}},

		"known, majority": {isKnown: true, leader: 1, term: 3, answers: testimony{1: mine, 2: mine}, permits: true},
		"known, alone":    {isKnown: true, leader: 1, term: 3, answers: testimony{1: mine}},
		"known, unlike":   {isKnown: true, leader: 1, term: 3, answers: testimony{1: mine, 2: other}},
		"known, refuted":  {isKnown: true, leader: 1, term: 3, answers: testimony{1: mine, 2: mine}, wasRefuted: true},
		"known, one success": {
			isKnown: true, leader: 1, term: 3, answers: testimony{1: mine, 2: mine, 3: executed}, executor: 3,
		},
	} {
		entry := raft.Entry{ID: raft.EntryID{Term: 2, Index: 9}, Kind: raft.EntryCommand}
		if test.isNoop {
			entry.Kind = raft.EntryNoop
		}
		c, err := verdict.NewCase(model.Entry{Entry: entry}, mine, "")
		if err != nil {
			t.Fatal(err)
		}
		c.IsKnown = test.isKnown
		voters := []raft.ID{1, 2, 3}
		h := hearing{
			doubt:     &engine.DoubtError{Index: 9, Extended: mine, Case: c},
			status:    raft.Status{ID: 1, Leader: test.leader, Term: test.term, Configuration: raft.Configuration{Voters: voters}},
			witnesses: voters, answers: test.answers, wasRefuted: test.wasRefuted,
		}
		if test.leader == 1 {
			h.status.Role = raft.Leader
		}
		if permits, executor := h.permitsVerdict(), h.executor(); permits != test.permits || executor != test.executor {
			t.Errorf("%s: permits a verdict: %t, executor: %d", name, permits, executor)
		}
	}
}

func TestHalfIsNoMajority(t *testing.T) {
	if answers := (testimony{1: 11, 2: 11, 5: 11}); answers.hasMajority(11, []raft.ID{1, 2, 3, 4}) {
		t.Error("two of four voters and a learner are a majority")
	}
}
