package task

import (
	"context"

	"github.com/rsqld/rsqld/db/internal/node/fault"
)

// Turn lets requests work one after the other, in the order of their arrival. Unlike the wait for a sync.Mutex, the
// wait for it ends with a context, so its holder may wait for the cluster.
type Turn chan struct{}

// NewTurn returns a Turn that nobody holds.
func NewTurn() Turn { return make(Turn, 1) }

// Take waits until the caller holds the Turn. It returns an error if ctx ends first.
func (t Turn) Take(ctx context.Context) *fault.Error {
	select {
	case t <- struct{}{}:
		return nil
	case <-ctx.Done():
		return fault.Ended(ctx)
	}
}

// TryTake takes the Turn unless somebody holds it.
func (t Turn) TryTake() bool {
	select {
	case t <- struct{}{}:
		return true
	default:
		return false
	}
}

// Release passes the Turn on.
func (t Turn) Release() { <-t }
