package longwrite

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/rsqld/rsqld/db/engine"
	"github.com/rsqld/rsqld/db/internal/engine/rehearsal"
	"github.com/rsqld/rsqld/db/internal/fault"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/raft/quorum"
)

// Report is the row of the verb rehearse.
type Report struct {
	// Hash is that of the result. It is empty if the member has none, for the reason Failure.
	Hash    string `column:"hash"`
	Failure string `column:"failure"`
	// Filled reports that the write has used up the member's disk space.
	Filled bool `column:"filled"`
}

func reportOf(o rehearsal.Outcome) Report {
	if o.Err != nil {
		return Report{Failure: o.Err.Error(), Filled: engine.Full(o.Err)}
	}
	return Report{Hash: strconv.FormatUint(o.Hash, 16)}
}

// tally decides by the reports of the members whether a long write gets an entry.
//
// A member that cannot take part, for example because it lags or its file is damaged, is like one that is down: a
// majority suffices. But the entry must not harm a member that is well, by giving it other rows or filling its disk.
type tally struct {
	members raft.Configuration
	leader  raft.ID
	// usesReserve reports that the write may free space, so that a full disk must not prevent it.
	usesReserve bool
	reports     map[raft.ID]Report
}

// others returns the members without the leader.
func (t *tally) others() []raft.ID {
	return slices.DeleteFunc(slices.Clone(t.members.Members()), func(id raft.ID) bool { return id == t.leader })
}

// decide reports whether a majority has the result of the leader, or returns why the write gets no entry.
func (t *tally) decide() (hasMajority bool, _ *fault.Error) {
	if failed := t.lackOfSpace(); failed != nil {
		return false, failed
	}
	var failures []string
	for _, id := range t.others() {
		switch r := t.reports[id]; {
		case r.Failure != "":
			failures = append(failures, fmt.Sprintf("node %d: %s", id, r.Failure))
		case r.Hash != "" && r.Hash != t.reports[t.leader].Hash:
			return false, fault.Denied("the write has changed nothing, because the nodes %d and %d have different "+
				"results for it: `rsqld verify` finds and heals a wrong copy", t.leader, id)
		}
	}
	result := quorum.Joint[raft.ID]{Incoming: t.members.Voters, Outgoing: t.members.Outgoing}.Tally(t.answerOf)
	if result == quorum.Lost {
		return false, fault.Busy("too few voters can execute the write now; " + strings.Join(failures, "; "))
	}
	return result == quorum.Won, nil
}

func (t *tally) answerOf(id raft.ID) quorum.Answer {
	switch r, has := t.reports[id]; {
	case !has:
		return quorum.Silent
	case r.Hash == "":
		return quorum.Refused
	}
	return quorum.Granted
}

// lackOfSpace returns an error if the write does not fit on the disk of a voter.
func (t *tally) lackOfSpace() *fault.Error {
	for _, id := range t.others() {
		if r := t.reports[id]; r.Filled && t.members.Voter(id) && !t.usesReserve {
			failed := fault.FromEngine(engine.ErrTrialSpace)
			failed.Message = fmt.Sprintf("%snode %d: %s", fault.FullText, id, r.Failure)
			return failed
		}
	}
	return nil
}

// awaits reports whether a connected member has not reported yet.
func (t *tally) awaits(isConnected func(raft.ID) bool) bool {
	return slices.ContainsFunc(t.others(), func(id raft.ID) bool {
		return t.answerOf(id) == quorum.Silent && isConnected(id)
	})
}
