package store

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/rsqld/rsqld/db/internal/usage"
)

// blockingTime is how long a session may hold a database, while other writers fail, before it is a Blocker.
const blockingTime = 10 * time.Second

// Blocker is a session whose write or transaction has held the write lock for long, and has made another writer fail.
type Blocker struct {
	Database string
	// Session is the id with which it can be cancelled.
	Session string
	Held    time.Duration
}

// Blockers returns those of all databases, the oldest first. Only the leader has any.
func (ss *Stores) Blockers() (list []Blocker) {
	for _, st := range ss.all() {
		if owner, held := st.writeLock.blocker(); owner != nil && held > blockingTime {
			list = append(list, Blocker{Database: owner.Database().Name, Session: owner.ShownID(), Held: held})
		}
	}
	slices.SortFunc(list, func(a, b Blocker) int { return cmp.Compare(b.Held, a.Held) })
	return list
}

// noteFailure records that a waiter gives up. The routine work of a node does not count, because it is repeated later.
func (l *fairLock) noteFailure(ctx context.Context) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if usage.Of(ctx) != nil { // only sessions have a tracker
		l.hasFailedWriter = true
	}
}

// blocker returns the session that has the lock and for how long, if a writer has failed behind it, and otherwise nil.
func (l *fairLock) blocker() (Owner, time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.holder == nil || !l.hasFailedWriter {
		return nil, 0
	}
	return l.holder.owner, time.Since(l.granted)
}
