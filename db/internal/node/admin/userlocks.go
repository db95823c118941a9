package admin

import (
	"context"
	"sync"

	"github.com/rsqld/rsqld/db/internal/node/fault"
)

// userLocks orders the changes of users that depend on what they have read. Each user has its own lock, because a
// change may wait for a transaction, and must not delay the removal of another user's right meanwhile.
type userLocks struct {
	held sync.Map // by name: a channel that is closed when the lock is released
}

// allUsers is the name of the lock for a change that depends on other users. It is acquired last. Only the removal of
// a right may hold it, because that waits for no transaction.
const allUsers = ""

// lock waits for the lock of a user until ctx ends. The caller unlocks when its change is applied.
func (l *userLocks) lock(ctx context.Context, name string) (unlock func(), failed *fault.Error) {
	released := make(chan struct{})
	for {
		other, isHeld := l.held.LoadOrStore(name, released)
		if !isHeld {
			return func() {
				l.held.Delete(name)
				close(released)
			}, nil
		}
		select {
		case <-other.(chan struct{}):
		case <-ctx.Done():
			return nil, fault.Ended(ctx)
		}
	}
}
