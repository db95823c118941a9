package task

import (
	"context"
	"sync"

	"github.com/rsqld/rsqld/db/internal/node/fault"
)

// Lifetime contains the goroutines and the sessions of a node, so that they end with it.
type Lifetime struct {
	ctx    context.Context
	cancel context.CancelCauseFunc
	group  sync.WaitGroup

	mu       sync.Mutex // serializes the start of sessions with Drain
	draining bool
}

// NewLifetime returns a lifetime that lasts until End.
func NewLifetime() *Lifetime {
	l := new(Lifetime)
	l.ctx, l.cancel = context.WithCancelCause(context.Background())
	return l
}

// Context returns a context that ends with fault.ErrClosing when the node closes.
func (l *Lifetime) Context() context.Context { return l.ctx }

// Go calls f in a goroutine for which Wait waits. The caller is such a goroutine too, a session, or the start of the node.
func (l *Lifetime) Go(f func()) { l.group.Go(f) }

// TryGo is Go for any caller. After Drain it returns false and does not call f.
func (l *Lifetime) TryGo(f func()) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.draining {
		l.group.Go(f)
	}
	return !l.draining
}

// Enter registers a session. ok is false after Drain. The context ends with the node. The caller must call leave when the
// session ends.
func (l *Lifetime) Enter(parent context.Context) (ctx context.Context, leave func(), ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.draining {
		return nil, nil, false
	}
	l.group.Add(1)
	ctx, end := context.WithCancelCause(parent)
	unhook := context.AfterFunc(l.ctx, func() { end(fault.ErrClosing) })
	return ctx, func() { unhook(); end(nil); l.group.Done() }, true
}

// Drain refuses new sessions. The open ones continue.
func (l *Lifetime) Drain() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.draining = true
}

// End ends the context and those of all sessions.
func (l *Lifetime) End() { l.cancel(fault.ErrClosing) }

// Wait waits for all goroutines and sessions.
func (l *Lifetime) Wait() { l.group.Wait() }
