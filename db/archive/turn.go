package archive

import "context"

// turn is a lock for which a wait ends with a context.
type turn chan struct{}

func newTurn() turn { return make(turn, 1) }

// locked calls f with the lock.
func (t turn) locked(ctx context.Context, f func() error) error {
	select {
	case t <- struct{}{}:
		defer func() { <-t }()
		return f()
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}
