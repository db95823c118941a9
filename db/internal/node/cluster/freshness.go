package cluster

import (
	"sync"
	"time"

	"github.com/rsqld/rsqld/raft"
)

// The data of a node are as old as the latest time for which all entries committed by then are applied on the node. A
// message from the leader proves nothing about the age: a node that lags receives messages too, and after a pause a
// node processes messages that were sent before it. Therefore the node requests read indexes, periodically and when a
// client's limit requires one. Each read index proves which entries were committed at the time of the request.

const (
	// ConfirmInterval is the interval of periodic read indexes. They permit local reads with max_staleness while there is
	// no leader.
	ConfirmInterval = 2 * time.Second
	// maxConfirmations limits the number of confirmations whose entries are not applied yet.
	maxConfirmations = 64
	// ReadyAge is the maximum age of the data of a node that is ready.
	ReadyAge = 5 * time.Second
	// ReadyWait limits the time in which a node determines whether it is ready.
	ReadyWait = time.Second
)

// freshness determines the age of a node's data.
type freshness struct {
	mu sync.Mutex
	// confirmations are ordered by time and index. Only the first one may be at or below the applied index of the last call of
	// age.
	confirmations []confirmation
	// complete is the applied index when the newest confirmation was added that found no older one waiting.
	complete raft.Index
}

// confirmation states that the log up to index contains all entries that were committed at the time at.
type confirmation struct {
	at    time.Time
	index raft.Index
}

// add adds a confirmation. It ignores the confirmation if there are too many, because older ones become usable sooner.
func (f *freshness) add(p confirmation) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if n := len(f.confirmations); n == 0 || n < maxConfirmations && f.confirmations[n-1].at.Before(p.at) && f.confirmations[n-1].index <= p.index {
		f.confirmations = append(f.confirmations, p)
	}
}

// age returns the age of the data of a node that has applied the log up to an index. It is unknown before the first
// confirmation.
func (f *freshness) age(applied raft.Index, now time.Time) (age time.Duration, known bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for len(f.confirmations) > 1 && f.confirmations[1].index <= applied {
		f.confirmations = f.confirmations[1:]
	}
	if len(f.confirmations) == 0 || f.confirmations[0].index > applied {
		return 0, false
	}
	// The monotonic clock stops while the machine is suspended, and the wall clock may be set back.
	at := f.confirmations[0].at
	return max(now.Sub(at), now.Round(0).Sub(at.Round(0))), true
}

// start records the applied index from which the node catches up with the next confirmation, unless it is already behind.
func (f *freshness) start(applied raft.Index) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if n := len(f.confirmations); n == 0 || f.confirmations[n-1].index <= applied {
		f.complete = applied
	}
}

// behindSince returns the time of the oldest confirmation whose entries are not applied. behind is false if there is none.
func (f *freshness) behindSince(applied raft.Index) (since time.Time, behind bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, p := range f.confirmations {
		if p.index > applied {
			return p.at, true
		}
	}
	return since, false
}

// percent returns which part of the entries that the node has lacked since it fell behind is applied.
func (f *freshness) percent(applied raft.Index) int {
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(f.confirmations) == 0 || applied <= f.complete {
		return 0
	}
	target := max(f.confirmations[len(f.confirmations)-1].index, applied)
	return int(100 * (applied - f.complete) / (target - f.complete))
}
