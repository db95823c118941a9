package task

import (
	"context"
	"sync"
	"time"

	"github.com/rsqld/rsqld/db/internal/node/fault"
)

// Pause waits until wake is closed or the time d has passed. woken reports whether wake was closed. It returns an error
// if ctx ends first.
func Pause(ctx context.Context, d time.Duration, wake <-chan struct{}) (woken bool, failed *fault.Error) {
	select {
	case <-wake:
		return true, nil
	case <-time.After(d):
		return false, nil
	case <-ctx.Done():
		return false, fault.Ended(ctx)
	}
}

// Sleep waits until the time d has passed. It returns false if ctx ends first.
func Sleep(ctx context.Context, d time.Duration) bool {
	_, failed := Pause(ctx, d, nil)
	return failed == nil
}

// IsClosed reports whether c is closed, without waiting.
func IsClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// InParallel calls f for all items concurrently and returns the results in the order of the items.
func InParallel[T, R any](items []T, f func(T) R) []R {
	results := make([]R, len(items))
	var group sync.WaitGroup
	for i, item := range items {
		group.Go(func() { results[i] = f(item) })
	}
	group.Wait()
	return results
}
