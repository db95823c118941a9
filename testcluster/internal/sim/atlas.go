package sim

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/rsqld/rsqld/raft"
)

// Atlas records the damage to the logs of all nodes, so that every entry remains intact on a majority. No protocol can
// restore an entry that is damaged everywhere, so a simulation with such damage would find no errors of the protocol.
// Damage to index i of a voter's log is permitted if only a minority of the voters may have lost i, in every
// configuration that may decide. Therefore the disks of clusters with one or two voters are never damaged.
//
// A damaged node remains recorded until Healed is called. The caller does this when the node runs, has read its whole
// log since the damage, and has all entries that it had acknowledged.
type Atlas struct {
	// sets contains the sets of voters that may decide: one, or two during a joint configuration.
	sets [][]raft.ID
	// lost contains the indexes that each node may lack.
	lost map[raft.ID][]raft.Range
}

// NewAtlas returns an Atlas for a cluster with these voters.
func NewAtlas(voters ...raft.ID) *Atlas {
	a := &Atlas{lost: map[raft.ID][]raft.Range{}}
	a.SetVoters(voters)
	return a
}

// SetVoters sets the sets of voters that may decide. These are the voters of every configuration in any log that may
// still be active. It reports whether every entry remains intact on a majority. If not, the change of the configuration
// must wait until nodes have healed, because a minority would become a majority.
func (a *Atlas) SetVoters(sets ...[]raft.ID) bool {
	a.sets = sets
	return a.intact()
}

// May reports whether the entries of r may be damaged in the log of node.
func (a *Atlas) May(node raft.ID, r raft.Range) bool {
	if r.Len() == 0 {
		return true
	}
	before := a.lost[node]
	a.lost[node] = append(slices.Clone(before), r)
	defer func() { a.lost[node] = before }()
	return a.intact()
}

// Damaged records that the log of node may have lost the entries of r. It panics if May returns false.
func (a *Atlas) Damaged(node raft.ID, r raft.Range) {
	if !a.May(node, r) {
		panic(fmt.Sprintf("sim: cannot damage %[2]s on node %[1]d: too many other nodes have lost it: %[3]v", node, r, a.lost))
	}
	a.lost[node] = append(a.lost[node], r)
}

// Healed records that node has all its entries again.
func (a *Atlas) Healed(node raft.ID) { delete(a.lost, node) }

// Lost returns the entries that node may lack.
func (a *Atlas) Lost(node raft.ID) []raft.Range { return a.lost[node] }

// intact reports whether every index is intact on a majority of every set of voters. It is sufficient to check the
// first index of each lost range.
func (a *Atlas) intact() bool {
	for _, voters := range a.sets {
		for _, id := range voters {
			for _, r := range a.lost[id] {
				if a.countLost(voters, r.First) > (len(voters)-1)/2 {
					return false
				}
			}
		}
	}
	return true
}

// countLost returns the number of voters that may have lost index.
func (a *Atlas) countLost(voters []raft.ID, index raft.Index) (count int) {
	for _, id := range voters {
		if slices.ContainsFunc(a.lost[id], func(r raft.Range) bool { return r.First <= index && index <= r.Last }) {
			count++
		}
	}
	return count
}

// Everything is the range that a node loses when its disk is replaced.
var Everything = raft.Range{First: 1, Last: math.MaxInt64}

// LostBy returns the entries that a log may lose if the file with that name is damaged. For a segment, these are all
// entries from its first index, because the entries after the damage are removed too. For other files, these are all
// entries.
func LostBy(name string) raft.Range {
	r := Everything
	var first, sequence uint64
	base := name[strings.LastIndexByte(name, '/')+1:]
	if _, err := fmt.Sscanf(base, "%016x-%016x.wal", &first, &sequence); err == nil {
		r.First = raft.Index(max(first, 1))
	}
	return r
}
