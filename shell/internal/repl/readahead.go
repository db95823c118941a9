package repl

import (
	"context"
	"iter"
	"sync"
)

// readAhead yields what read passes to emit. read runs in its own goroutine, and prepares one element while the caller
// uses the one before. It must return the error of emit. An error is the last element. read has returned when the loop
// of the caller ends.
func readAhead[T any](ctx context.Context, read func(emit func(T) error) error) iter.Seq2[T, error] {
	return func(yield func(T, error) bool) {
		var reading sync.WaitGroup
		defer reading.Wait()
		ctx, stop := context.WithCancel(ctx)
		defer stop()
		elements := make(chan T)
		var failure error // valid when elements is closed
		reading.Go(func() {
			defer close(elements)
			failure = read(func(element T) error {
				select {
				case elements <- element:
					return nil
				case <-ctx.Done():
					return context.Cause(ctx)
				}
			})
		})
		for element := range elements {
			if !yield(element, nil) {
				return
			}
		}
		if failure != nil {
			yield(*new(T), failure)
		}
	}
}
