package read

import (
	"cmp"
	"context"
	"time"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/share"
)

// sliceTime is the duration of a turn.
const sliceTime = 5 * time.Millisecond

// BeginTurn waits for a turn of a user. The caller must call EndTurn.
func (l *Limits) BeginTurn(ctx context.Context, user share.User) error {
	l.lendLastCore()
	if ctx.Err() != nil || l.Turns.Wait(ctx, user) != nil {
		return context.Cause(ctx)
	}
	if l.computing.Wait(ctx, user) != nil {
		l.Turns.Free(user, 1)
		return context.Cause(ctx)
	}
	return nil
}

// awaitTurn is BeginTurn for a read that must continue.
func (l *Limits) awaitTurn(user share.User) {
	l.lendLastCore()
	l.Turns.Await(user)
	l.computing.Await(user)
}

// EndTurn releases a turn.
func (l *Limits) EndTurn(user share.User) {
	l.computing.Free(user, 1)
	l.Turns.Free(user, 1)
}

// Yield releases a turn that has lasted sliceTime or whose core a write needs, and waits for the next one. It returns
// the beginning of the current turn.
func (l *Limits) Yield(user share.User, began time.Time) time.Time {
	if time.Since(began) < sliceTime && !l.lastCore.isRecalled() {
		return began
	}
	l.EndTurn(user)
	l.awaitTurn(user)
	return time.Now()
}

// Timeout returns the maximum duration of a read.
func (p *Pool) Timeout() time.Duration {
	return cmp.Or(p.source.State().Limits.ReaderTimeout, p.source.Limits.Timeout)
}

// HasUnlimited reports whether a read or trial runs to which Timeout does not apply.
func (p *Pool) HasUnlimited() bool { return p.unlimited.Load() > 0 }

// WithTimeout returns a context that ends with ctx, and with the cause exceeded after Timeout unless its job is
// unlimited.
func (p *Pool) WithTimeout(ctx context.Context, exceeded error) (context.Context, context.CancelFunc) {
	if model.IsUnlimited(ctx) {
		p.unlimited.Add(1)
		return ctx, func() { p.unlimited.Add(-1) }
	}
	limit := p.Timeout()
	if deadline, ok := ctx.Deadline(); !ok || time.Until(deadline) > limit {
		return context.WithTimeoutCause(ctx, limit, exceeded)
	}
	if !p.source.HasNeighbours() {
		return ctx, func() {}
	}
	// Long entries postpone a default deadline, and context.WithTimeout would rely on it.
	ctx, cancel := context.WithCancelCause(ctx)
	timer := time.AfterFunc(limit, func() { cancel(exceeded) })
	return ctx, func() {
		timer.Stop()
		cancel(nil)
	}
}
