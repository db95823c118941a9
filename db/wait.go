package db

import (
	"context"
	"sync"
	"time"
)

// pause waits until wake is closed or the time d has passed. woken reports whether wake was closed. It returns an error
// if ctx ends first.
func pause(ctx context.Context, d time.Duration, wake <-chan struct{}) (woken bool, failed *Error) {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-wake:
		return true, nil
	case <-timer.C:
		return false, nil
	case <-ctx.Done():
		return false, ended(ctx)
	}
}

// sleep waits until the time d has passed. It returns false if ctx ends first.
func sleep(ctx context.Context, d time.Duration) bool {
	_, failed := pause(ctx, d, nil)
	return failed == nil
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// inParallel calls f for all items concurrently and returns the results in the order of the items.
func inParallel[T, R any](items []T, f func(T) R) []R {
	results := make([]R, len(items))
	var group sync.WaitGroup
	for i, item := range items {
		group.Go(func() { results[i] = f(item) })
	}
	group.Wait()
	return results
}
