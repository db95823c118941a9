package heal

import (
	"context"
	"slices"
	"strconv"
	"time"

	"github.com/rsqld/rsqld/db/datadir"
	"github.com/rsqld/rsqld/db/engine"
	"github.com/rsqld/rsqld/db/internal/cluster"
	"github.com/rsqld/rsqld/db/internal/task"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/transport"
)

// Replicas that have executed the same entries with the same results have the same result chain (engine.Chain). While
// entries are applied, each node compares its chain with those of the voters every chainInterval. It compares at the
// index that it had applied at the previous comparison, because the others have normally applied that index too. A node
// quarantines itself if a majority of the voters has another chain, even if it is the leader. If no chain can have a
// majority, all nodes quarantine themselves.

const (
	// chainInterval is the time between two comparisons.
	chainInterval = time.Second / 2
	// chainTimeout limits the time in which a peer has to answer.
	chainTimeout = 2 * time.Second
)

// comparison is the result of judgeChains.
type comparison struct {
	// diverged reports that this node must stop. right is the chain of a majority, and sound contains the voters with
	// this chain. If sound is empty, no chain has a majority.
	diverged bool
	right    uint64
	sound    []raft.ID
}

// judgeChains compares the chain of a node with the known chains of the voters at the same index. If the node is a
// voter, chains contains its own chain too.
func judgeChains(mine uint64, voters []raft.ID, chains map[raft.ID]uint64) comparison {
	majority := len(voters)/2 + 1
	who := make(map[uint64][]raft.ID)
	known, most := 0, 0
	for _, id := range voters {
		if chain, ok := chains[id]; ok {
			known++
			who[chain] = append(who[chain], id)
			most = max(most, len(who[chain]))
		}
	}
	for chain, ids := range who {
		if len(ids) >= majority {
			return comparison{diverged: chain != mine, right: chain, sound: ids}
		}
	}
	// Voters without an answer may still complete a majority.
	return comparison{diverged: most+len(voters)-known < majority}
}

// MonitorChains compares chains while entries are applied, until the node closes.
func (hl *Healer) MonitorChains(ctx context.Context) {
	judged, last := raft.Index(0), raft.Index(0)
	for task.Sleep(ctx, transport.UntilNext(chainInterval)) {
		// The other nodes have applied this index by now, or will soon.
		at := last
		last = hl.databases.Applied()
		if at == judged && last == at {
			_ = hl.replica.WaitApplied(ctx, last+1) // after an error, sleep ends the loop
			continue
		}
		if at == 0 || at == judged || hl.databases.Quarantined() != nil {
			continue
		}
		if hl.compareChains(ctx, at) {
			judged = at
		}
	}
}

// compareChains compares this node's chain at an index with those of the voters. It reports whether the comparison had
// a result.
func (hl *Healer) compareChains(ctx context.Context, at raft.Index) (conclusive bool) {
	mine, kept := hl.databases.ChainAt(at)
	if !kept {
		return true
	}
	voters := hl.replica.Status().Configuration.Voters
	chains := hl.askChains(ctx, voters, at)
	if slices.Contains(voters, hl.self.Node) {
		chains[hl.self.Node] = mine.Hash
	}
	v := judgeChains(mine.Hash, voters, chains)
	if !v.diverged {
		return len(v.sound) > 0
	}
	q := datadir.Quarantine{Index: at, Mine: hexChain(mine.Hash), Sound: v.sound}
	if len(v.sound) > 0 {
		q.Others = hexChain(v.right)
	}
	hl.enterQuarantine(mine, q)
	return true
}

// askChains requests the chains of the voters at an index. The result does not contain voters that do not answer or do
// not know the chain.
func (hl *Healer) askChains(ctx context.Context, voters []raft.ID, at raft.Index) map[raft.ID]uint64 {
	ctx, cancel := context.WithTimeout(ctx, hl.cluster.AnswerTimeout(chainTimeout))
	defer cancel()
	answers := task.InParallel(voters, func(id raft.ID) (rows [][]any) {
		if id != hl.self.Node {
			rows, _ = hl.cluster.Ask(ctx, id, "chain", strconv.FormatUint(uint64(at), 10)) // there are no rows after an error
		}
		return rows
	})
	chains := make(map[raft.ID]uint64)
	for i, rows := range answers {
		if chain, ok := cluster.OnlyValue[int64](rows); ok {
			chains[voters[i]] = uint64(chain)
		}
	}
	return chains
}

// enterQuarantine quarantines this node's database durably because of the chain found.
func (hl *Healer) enterQuarantine(found engine.Chain, q datadir.Quarantine) {
	if hl.quarantine.enter(found, q) {
		hl.updateFitness()
	}
}

// Quarantine quarantines this node's database durably, unless it is no longer the generation that q names.
func (hl *Healer) Quarantine(q datadir.Quarantine) { hl.enterQuarantine(engine.Chain{}, q) }

// endQuarantine removes the quarantine file after a snapshot has ended the quarantine.
func (hl *Healer) endQuarantine() {
	if hl.quarantine.removeQuarantineFile() {
		hl.updateFitness()
	}
}
