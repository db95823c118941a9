package cluster

import (
	"slices"

	"github.com/rsqld/rsqld/raft"
)

// EntryReader reads the Raft log.
type EntryReader interface {
	Entries(first, last raft.Index, maxBytes int) ([]raft.Entry, error)
}

// A soleTerm is a time in which this node is the only member, and no other leader appends to its log.
type soleTerm struct {
	configuration raft.Index
	// inherited is the last entry that a client can have seen before that time.
	inherited raft.Index
}

// IsComplete reports whether this node is the only member, and has applied all that any client can have seen, including
// the index seen. Its reads then need no leader, which a full disk prevents.
//
// The only member discloses an entry after it has applied it. That leaves the entries that its former process or other
// members have disclosed. A leader that removes itself acknowledges entries even after that configuration, so these
// end only when this node has restarted or has become the leader.
func (pr *Progress) IsComplete(seen raft.Index) bool {
	sole := pr.sole.Load()
	return sole != nil && pr.replica.Applied() >= max(seen, sole.inherited) &&
		pr.replica.Status().ConfigurationIndex == sole.configuration
}

// noteSoleTerm begins a soleTerm if this node leads alone.
func (pr *Progress) noteSoleTerm() {
	s, sole := pr.replica.Status(), pr.sole.Load()
	isNew := sole == nil || sole.configuration != s.ConfigurationIndex
	if isNew && s.Leader == pr.self.Node && s.Commit >= s.ConfigurationIndex && pr.isAlone(s.Configuration) {
		pr.sole.Store(&soleTerm{s.ConfigurationIndex, s.Last.Index})
	}
}

func (pr *Progress) isAlone(c raft.Configuration) bool {
	return slices.Equal(c.Voters, []raft.ID{pr.self.Node}) && len(c.Learners) == 0 && !c.Joint()
}

// lastChange returns the end of a log without the empty entries of elections, which a node with a full disk appends and
// cannot apply. An entry that cannot be read counts as a change; the applier reports its error.
func lastChange(log EntryReader, applied, last raft.Index) raft.Index {
	for ; last > applied; last-- {
		if entries, err := log.Entries(last, last, 1); err != nil || entries[0].Kind != raft.EntryNoop {
			break
		}
	}
	return last
}
