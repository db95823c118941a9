package heal

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/internal/node/disk"
	"github.com/rsqld/rsqld/raft"
)

// If all members decide at the same time whether to drop their rows, each with some of the answers, the entries of every
// member that drops them remain on a majority of the voters, or on one of two.
func TestDroppedRowsRemainOnAMajority(t *testing.T) {
	random, drops := rand.New(rand.NewPCG(1, 2)), 0
	for range 5000 {
		voters := 1 + random.IntN(5)
		c := raft.Configuration{Learners: []raft.ID{raft.ID(voters + 1)}}
		var all []replicaExtent
		for i := range voters + 1 {
			all = append(all, replicaExtent{node: raft.ID(i + 1), applied: raft.Index(random.IntN(3))})
			if i < voters {
				c.Voters = append(c.Voters, raft.ID(i+1))
			}
		}
		dropped := make(map[raft.ID]bool)
		for _, x := range all {
			var answers []replicaExtent
			for _, other := range all {
				if other != x && random.IntN(5) > 0 {
					answers = append(answers, other)
				}
			}
			dropped[x.node] = mayDropRows(x.node, x.applied, c, answers)
		}
		for _, x := range all {
			copies := 0
			for _, voter := range all[:voters] {
				if !dropped[voter.node] && voter.applied >= x.applied {
					copies++
				}
			}
			if !dropped[x.node] {
				continue
			}
			if drops++; copies <= voters/2 && (voters != 2 || copies == 0) {
				t.Fatalf("%d of %d voters have the entries of node %d: %+v, dropped %v", copies, voters, x.node, all, dropped)
			}
		}
	}
	if drops == 0 {
		t.Error("no node has dropped its rows")
	}
}

// The rows of a disputed database may be the only right ones, so they make no room for a snapshot.
func TestDisputedRowsStay(t *testing.T) {
	const bytes = 1 << 30
	n := noteNode(t, t.TempDir())
	history := OpenHistory(n.dir, n.log, time.Now)
	space := func() (free, size int64, _ error) { return bytes + disk.DeleteBytes - 1, 4 * bytes, nil }
	hl := New(Config{
		Databases: n.databases, Keeper: &Keeper{History: history},
		Volume: disk.NewVolume(disk.VolumeConfig{Dir: n.dir, DiskSpace: space}),
	})
	if fit := hl.fitOf(bytes); fit != fitsInstead {
		t.Fatalf("without a dispute, the fit is %d", fit)
	}
	history.open(Incident{Database: 7, Kind: Disputed})
	if fit, smaller := hl.fitOf(bytes), hl.fitOf(bytes-1); fit != fitsNot || smaller != fitsBeside {
		t.Errorf("in a dispute, the fit is %d, and %d for a smaller snapshot", fit, smaller)
	}
}
