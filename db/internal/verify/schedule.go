package verify

import (
	"context"
	"encoding/binary"
	"encoding/hex"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	"github.com/rsqld/rsqld/db/command/commandpb"
	"github.com/rsqld/rsqld/db/datadir"
	"github.com/rsqld/rsqld/db/internal/task"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/transport"
)

// The leader proposes a scheduled verification when the last one is older than the setting cluster.verify_interval. Each member
// that applies the entry collects the hashes of all members and judges them itself. So each has the outcome without a
// further message, and a leader that differs heals like any other node.

const (
	// checkInterval is the interval at which a node checks whether a verification is due or has begun.
	checkInterval = time.Second
	// retryInterval is the longest time after which the leader repeats a verification that had no complete result.
	retryInterval = time.Hour
)

// Monitor proposes and judges scheduled verifications until ctx ends.
func (vf *Verifier) Monitor(ctx context.Context) {
	var judged raft.Index
	var proposed time.Time
	for task.Sleep(ctx, transport.UntilNext(checkInterval)) {
		if id, index := vf.databases.Default().ScheduledVerification(); index != 0 && index != judged {
			judged = index
			vf.judge(ctx, id, index)
		} else if vf.isDue(proposed) && vf.propose(ctx) {
			proposed = vf.now()
		}
	}
}

// isDue reports whether the time for the next verification has come. proposed is that of this node's last proposal.
func (vf *Verifier) isDue(proposed time.Time) bool {
	interval, last := vf.databases.Default().State().VerifyInterval(), vf.Last()
	retry := min(interval, retryInterval)
	if interval == 0 || vf.now().Sub(proposed).Abs() < retry {
		return false
	}
	if last.Result == Incomplete {
		interval = retry
	}
	return vf.now().Sub(last.Time).Abs() >= interval // the clock may have been wrong
}

// propose begins a scheduled verification if this node is the leader, and reports whether it has tried.
func (vf *Verifier) propose(ctx context.Context) bool {
	leader, term, _ := vf.replica.Leader()
	if leader != vf.self.Node {
		return false
	}
	ctx, cancel := vf.cluster.Bounded(ctx)
	defer cancel()
	id := binary.BigEndian.AppendUint64(nil, rand.Uint64()&^1|2) // even and not zero
	entry := &commandpb.Command{Body: &commandpb.Command_Verify{Verify: &commandpb.Verify{Id: id}}}
	if _, failed := vf.stores.Propose(ctx, term, entry); failed != nil && vf.life.Context().Err() == nil {
		vf.log.Warn("cannot begin the comparison of the nodes", "node", vf.self.Node, "err", failed)
	}
	return true
}

// judge compares the hashes of a verification, stores the outcome, and quarantines this node if it differs from a majority
// of the voters.
func (vf *Verifier) judge(ctx context.Context, id [8]byte, index raft.Index) {
	generation := vf.databases.Generation()
	members := vf.collect(ctx, hex.EncodeToString(id[:]), index, new(atomic.Int64))
	if ctx.Err() != nil {
		return
	}
	v := compare(members, vf.replica.Status().Configuration.Voters)
	if len(v.sound) == 0 && v.result == Incomplete && vf.now().Sub(vf.Last().Time) < vf.databases.Default().State().VerifyInterval() {
		return // this node has replayed an old entry, whose hashes the others no longer have
	}
	vf.record(Outcome{Time: vf.now(), Result: v.result, Nodes: v.names})
	for _, m := range members {
		if m.ID == vf.self.Node && m.hash != "" && v.right != "" && m.hash != v.right {
			vf.keepDatabases(ctx)
			vf.quarantine(datadir.Quarantine{
				Index: index, Mine: m.hash, Others: v.right, Sound: v.sound, Content: true, Generation: generation,
			})
		}
	}
}

// verdict is the comparison of the hashes of one verification.
type verdict struct {
	result Result
	// right is the hash of a majority of the voters, and sound contains these voters. Both are empty without such a majority.
	right string
	sound []raft.ID
	// names are those of the members that differ, or else of those without a hash.
	names []string
}

// compare judges the hashes of the members. Without a majority, all members count as different unless their hashes are equal.
func compare(members []memberHash, voters []raft.ID) (v verdict) {
	votes, hashes := make(map[string][]raft.ID), make(map[string]bool)
	for _, m := range members {
		if m.hash == "" {
			continue
		}
		hashes[m.hash] = true
		if slices.Contains(voters, m.ID) {
			votes[m.hash] = append(votes[m.hash], m.ID)
		}
		if len(votes[m.hash]) > len(voters)/2 {
			v.right, v.sound = m.hash, votes[m.hash]
		}
	}
	var different, missing []string
	for _, m := range members {
		if m.hash == "" {
			missing = append(missing, m.Name)
		} else if len(hashes) > 1 && m.hash != v.right {
			different = append(different, m.Name)
		}
	}
	switch {
	case len(different) > 0:
		v.result, v.names = Differs, different
	case len(missing) > 0:
		v.result, v.names = Incomplete, missing
	default:
		v.result = Equal
	}
	return v
}
