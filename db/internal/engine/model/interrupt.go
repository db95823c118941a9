package model

import (
	"context"
	"fmt"
)

// Interruption is the cause with which the engine closes all connections and opens them again. What it has ended can be
// repeated, as after ErrSwitched.
type Interruption string

func (i Interruption) Error() string        { return string(i) }
func (i Interruption) Is(target error) bool { return target == ErrSwitched }

// InterruptOnDone calls interrupt when ctx ends. The caller must call finish when there is nothing left to interrupt.
// After finish has returned, interrupt neither runs nor will be called.
func InterruptOnDone(ctx context.Context, interrupt func()) (finish func()) {
	interrupted := make(chan struct{})
	stop := context.AfterFunc(ctx, func() {
		interrupt()
		close(interrupted)
	})
	return func() {
		if !stop() {
			<-interrupted
		}
	}
}

// InterruptedError returns the error of a statement that had no effect because ctx has ended.
func InterruptedError(ctx context.Context) error {
	return fmt.Errorf("the statement was interrupted: %w", context.Cause(ctx))
}

func IsDone(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// Notify sends a signal to a channel with a buffer, unless it holds one.
func Notify(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
