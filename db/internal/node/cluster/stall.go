package cluster

import (
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rsqld/rsqld/db/internal/node/fault"
	"github.com/rsqld/rsqld/raft"
)

// Heartbeats keep a leader in office and the data of all nodes fresh even if no entry can be committed, for example
// because the disks of the followers do not return from a sync. Such a node is not ready. Only the log is observed, so
// neither the execution of an entry nor a transaction that holds the write lock counts.

// stallTime is the time without progress after which replication is stuck.
const stallTime = 5 * time.Second

// stall measures for how long the entries of a node have waited at one position.
type stall struct {
	mu    sync.Mutex  // guards the fields below
	at    logPosition // of the last call of observe
	since time.Time   // the first observation of at with waiting entries; zero if none wait
	// storesNothing reports that the last check has found a follower that is stuck.
	storesNothing atomic.Bool
}

// logPosition is the index up to which a node has done its part of the replication in a term.
type logPosition struct {
	term  raft.Term
	index raft.Index
}

// observe records a position, and whether entries wait behind it. It returns the time for which they have waited.
func (s *stall) observe(at logPosition, waiting bool, now time.Time) time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !waiting {
		s.since = time.Time{}
		return 0
	}
	if at != s.at || s.since.IsZero() {
		s.at, s.since = at, now
	}
	return now.Sub(s.since)
}

// CheckReplication returns an error if this node leads and commits none of its entries, or follows and stores none of
// them. A leader makes progress while it sends a long entry to a voter. The function must be called periodically.
func (pr *Progress) CheckReplication() error {
	status := pr.replica.Status()
	done, step := status.Stable, "written to this node's disk"
	if status.Role == raft.Leader {
		done, step = status.Commit, "stored by a majority of the voters"
	}
	waiting := done < status.Last.Index
	if waiting && status.Role == raft.Leader {
		waiting = !slices.ContainsFunc(status.Configuration.Voters, pr.endpoint.Sending)
	}
	waited := pr.stall.observe(logPosition{status.Term, done}, waiting, time.Now())
	isStuck := waited >= pr.cluster.AnswerTimeout(stallTime)
	pr.stall.storesNothing.Store(isStuck && status.Role != raft.Leader)
	if !isStuck {
		return nil
	}
	return fmt.Errorf("replication is stuck: entry %d has waited for %v to be %s; check the disks and the network", done+1, waited.Round(time.Second), step)
}

// RefuseStuck returns an error if this follower stores no entries. It could not wait for the writes that it relays, so
// its clients should use another node.
func (pr *Progress) RefuseStuck() *fault.Error {
	if !pr.stall.storesNothing.Load() {
		return nil
	}
	return fault.Stale("the disk of this node stores no entries: use another node")
}
