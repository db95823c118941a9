package longwrite

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/rsqld/rsqld/db/internal/engine/files"
	"github.com/rsqld/rsqld/db/internal/engine/rehearsal"
	"github.com/rsqld/rsqld/db/internal/node/fault"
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
		return Report{Failure: o.Err.Error(), Filled: rehearsal.LacksSpace(o.Err)}
	}
	return Report{Hash: strconv.FormatUint(o.Hash, 16)}
}

// tally decides by the reports of the voters whether a long write gets an entry.
//
// It is no second quorum. A member without a rehearsal executes the entry, and one with another result is healed. The
// write is refused only if the reports show that no majority can have the result of the leader.
type tally struct {
	members   raft.Configuration
	leader    raft.ID
	connected func(raft.ID) bool
	reports   map[raft.ID]Report
}

// others returns the members without the leader.
func (t *tally) others() []raft.ID {
	return slices.DeleteFunc(slices.Clone(t.members.Members()), func(id raft.ID) bool { return id == t.leader })
}

// silent returns the connected voters that have not reported.
func (t *tally) silent() []raft.ID {
	return slices.DeleteFunc(t.others(), func(id raft.ID) bool {
		_, hasReported := t.reports[id]
		return hasReported || !t.members.Voter(id) || !t.connected(id)
	})
}

// differs reports whether a member and the leader have finished with different results.
func (t *tally) differs(id raft.ID) bool {
	own, theirs := t.reports[t.leader].Hash, t.reports[id].Hash
	return own != "" && theirs != "" && own != theirs
}

// refusal returns why the write gets no entry, or nil.
func (t *tally) refusal() *fault.Error {
	var failures []string
	var harm *fault.Error // the entry would stop a voter
	for _, id := range t.others() {
		switch r := t.reports[id]; {
		case !t.members.Voter(id):
		case t.differs(id):
			harm = fault.Denied("the write has changed nothing, because the nodes %d and %d have different "+
				"results for it: `rsqld verify` finds and repairs a wrong copy", t.leader, id)
		case r.Filled:
			harm = fault.FromEngine(files.ErrTrialSpace)
			harm.Message = fmt.Sprintf("%snode %d: %s", fault.FullText, id, r.Failure)
		case r.Failure != "":
			failures = append(failures, fmt.Sprintf("node %d: %s", id, r.Failure))
		}
	}
	voters := quorum.Joint[raft.ID]{Incoming: t.members.Voters, Outgoing: t.members.Outgoing}
	result := voters.Tally(func(id raft.ID) quorum.Answer {
		// A voter that is down cannot take the place of one that the entry stops.
		if t.reports[id].Failure != "" || t.differs(id) || harm != nil && id != t.leader && !t.connected(id) {
			return quorum.Refused
		}
		return quorum.Granted
	})
	if result == quorum.Won {
		return nil
	}
	return cmp.Or(harm, fault.Busy("too few voters can execute the write now; "+strings.Join(failures, "; ")))
}
