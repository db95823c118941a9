package db

import (
	"fmt"
	"slices"

	"github.com/rsqld/rsqld/db/offline"
	"github.com/rsqld/rsqld/raft/replica"
	"github.com/rsqld/rsqld/raft/wal"
)

// DefaultElectionTimeout is the election timeout of a cluster in a local network.
//
// Deprecated: Leave Config.ElectionTimeout zero, so that it adapts to the network.
const DefaultElectionTimeout = replica.DefaultElectionTimeout

// Copy describes the state of a stopped node in its data directory.
//
// Deprecated: Use [offline.Copy].
type Copy = offline.Copy

// Recovered is the result of a recovery.
//
// Deprecated: Use [offline.Recovered].
type Recovered = offline.Recovered

// Inspect reads the log of a stopped node.
//
// Deprecated: Use [offline.Inspect].
func Inspect(path string) (wal.Inspection, error) { return offline.Inspect(path) }

// AcceptLoss repairs the damaged log of a stopped node without the missing entries.
//
// Deprecated: Use [offline.AcceptLoss].
func AcceptLoss(path string) (wal.Repaired, error) { return offline.AcceptLoss(path) }

// Survey reads the data directory of a stopped node.
//
// Deprecated: Use [offline.Survey].
func Survey(path string) (Copy, error) { return offline.Survey(path) }

// Recover makes the node of a copy the only member of its cluster.
//
// Deprecated: Use [offline.Recover], which can also take the database of another copy.
func Recover(c Copy) (Recovered, error) { return offline.Recover(offline.Choice{Copy: c}) }

// MostAdvanced returns the index of the copy to recover from, and the reason. It returns an error if a recovery from that
// copy alone would lose entries of another one, or needs the database of another one.
//
// Deprecated: Use [offline.Choose].
func MostAdvanced(copies []Copy) (best int, why string, err error) {
	c, err := offline.Choose(copies)
	if err != nil {
		return 0, "", err
	}
	best = slices.IndexFunc(copies, func(other Copy) bool { return other.Node == c.Node })
	if c.Rows != nil {
		return best, "", fmt.Errorf("%s has the most advanced log, but needs the database of %s: use offline.Choose and offline.Recover", c.Dir, c.Rows.Dir)
	}
	return best, fmt.Sprintf("its log ends with entry %d of term %d, and no other copy has a later one", c.Last.Index, c.Last.Term), nil
}

// Reach returns for how many of the voters of best there is a usable copy, and whether these are a majority.
//
// Deprecated: Use [offline.Choice.Voters].
func Reach(best Copy, copies []Copy) (present, voters int, majority bool) {
	usable := slices.DeleteFunc(slices.Clone(copies), func(c Copy) bool { return c.Unusable != nil || c.BadRows != nil })
	v := (&offline.Choice{Copy: best}).Voters(usable)
	return len(v.Present), len(v.Present) + len(v.Absent), v.Majority
}
