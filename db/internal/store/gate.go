package store

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/rsqld/rsqld/db/internal/cluster"
	"github.com/rsqld/rsqld/db/internal/fault"
)

var (
	errIdle = errors.New("it was idle while others waited to write")
	// errRevocation ends a transaction that blocks the removal of a right.
	errRevocation = errors.New("a user has lost rights")
)

// lockRemedy is a part of the errors of both sides if a transaction has blocked a writer, which may be its own program.
const lockRemedy = "a transaction blocks no writer if it is ReadOnly, or with txlock=concurrent (BEGIN CONCURRENT)"

// ErrCancelled ends a transaction that an operator cancelled.
var ErrCancelled = errors.New("it was cancelled by an operator")

// gate is the write lock of the leader. Single writes share it, and a transaction holds it exclusively. It is granted
// in the order of arrival, so neither kind starves.
//
// A writer usually leaves the gate when its entry has its place in the order of the log, before the entry is replicated.
type gate struct {
	// idle is Config.TransactionIdle.
	idle time.Duration

	mu sync.Mutex
	// passing is the number of single writes that hold the gate. holder is the transaction that holds it exclusively,
	// or nil. At most one of them is set.
	passing int
	holder  *Tx
	queue   []*gateWaiter
	// granted is when holder acquired the gate.
	granted time.Time
}

// gateWaiter is a write or a transaction that waits for the gate.
type gateWaiter struct {
	// wants is the waiting transaction, or nil for a single write.
	wants *Tx
	// urgent reports that the write ends the open transaction.
	urgent bool
	since  time.Time
	ready  chan struct{}
	// withdrawn reports that withdraw was called. It is guarded by gate.mu.
	withdrawn bool
}

// presses reports whether the waiter makes the time limits of the holder apply.
func (w *gateWaiter) presses() bool { return w.wants == nil || !w.wants.patient }

// tryEnter is enter for a write that does not wait. It reports whether the gate is acquired, which is the common case.
func (g *gate) tryEnter() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	free := g.holder == nil && len(g.queue) == 0
	if free {
		g.passing++
	}
	return free
}

// enter acquires the gate for a single write, which calls leave afterwards.
func (g *gate) enter(ctx context.Context) *fault.Error { return g.acquire(ctx, nil) }

// enterFirst is enter for a write that precedes all waiting ones and ends the open transaction.
func (g *gate) enterFirst(ctx context.Context) *fault.Error {
	return g.wait(ctx, g.prepend(&gateWaiter{urgent: true, since: time.Now(), ready: make(chan struct{})}))
}

// leave releases the gate of a single write.
func (g *gate) leave() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.passing--
	g.admit()
}

// acquire acquires the gate for a transaction, which calls release afterwards, or for a single write if t is nil.
func (g *gate) acquire(ctx context.Context, t *Tx) *fault.Error { return g.wait(ctx, g.enqueue(t)) }

// enqueue is the first half of acquire: it takes the last place in the queue.
func (g *gate) enqueue(t *Tx) *gateWaiter {
	g.mu.Lock()
	defer g.mu.Unlock()
	w := &gateWaiter{wants: t, since: time.Now(), ready: make(chan struct{})}
	g.queue = append(g.queue, w)
	g.admit()
	return w
}

// enqueueFirst is enqueue for the first place.
func (g *gate) enqueueFirst(t *Tx) *gateWaiter {
	return g.prepend(&gateWaiter{wants: t, since: time.Now(), ready: make(chan struct{})})
}

func (g *gate) prepend(w *gateWaiter) *gateWaiter {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.queue = slices.Insert(g.queue, 0, w)
	g.admit()
	return w
}

// release releases the gate if the transaction t holds it.
func (g *gate) release(t *Tx) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.holder == t {
		g.holder = nil
		g.admit()
	}
}

// admit grants the gate to the first waiters, as far as possible. The caller holds g.mu.
func (g *gate) admit() {
	for len(g.queue) > 0 && g.holder == nil {
		first := g.queue[0]
		if first.wants != nil && g.passing > 0 {
			return
		}
		g.queue = g.queue[1:]
		g.holder = first.wants
		if first.wants == nil {
			g.passing++
		} else {
			g.granted = time.Now()
		}
		close(first.ready)
	}
}

// wait waits until the gate is granted. It ends a transaction that is idle in the meantime, or any if w is urgent.
func (g *gate) wait(ctx context.Context, w *gateWaiter) *fault.Error {
	select {
	case <-w.ready: // a timer is not needed
		return nil
	default:
	}
	timer := time.NewTimer(g.endIdleHolder(w))
	defer timer.Stop()
	for {
		select {
		case <-w.ready:
			return nil
		case <-timer.C:
			timer.Reset(g.endIdleHolder(w))
		case <-ctx.Done():
			return g.cancelWait(ctx, w)
		}
	}
}

// endIdleHolder ends the holder if w is urgent, or if the holder has been idle for the limit. It
// returns the time until the next check.
func (g *gate) endIdleHolder(w *gateWaiter) time.Duration {
	g.mu.Lock()
	holder := g.holder
	g.mu.Unlock()
	if holder == nil || !w.presses() {
		return g.idle
	}
	if w.urgent {
		holder.Kill(errRevocation)
		return cluster.RetryDelay // the holder may not have begun yet
	}
	quiet, is := holder.idleSince()
	if !is {
		return g.idle
	}
	if left := g.idle - time.Since(quiet); left > 0 {
		return left
	}
	holder.Kill(fmt.Errorf("%w: the limit is %v; %s", errIdle, g.idle, lockRemedy))
	return g.idle
}

// cancelWait removes a waiter whose context has ended.
func (g *gate) cancelWait(ctx context.Context, w *gateWaiter) *fault.Error {
	return behindError(ctx, g.withdraw(w))
}

// behindError returns the error of a waiter whose context has ended. holder may be nil.
func behindError(ctx context.Context, holder *Tx) *fault.Error {
	if holder != nil {
		return lockError(ctx, holder.describe())
	}
	return lockError(ctx, "other transactions are ahead in the queue")
}

// withdraw removes a waiter from the queue, or releases the gate if it was granted. It returns the transaction that the waiter was
// behind, or nil. A second call has no effect.
func (g *gate) withdraw(w *gateWaiter) (holder *Tx) {
	g.mu.Lock()
	defer g.mu.Unlock()
	switch i := slices.Index(g.queue, w); {
	case w.withdrawn:
	case i >= 0:
		g.queue = slices.Delete(g.queue, i, i+1)
	case w.wants == nil:
		g.passing--
	default:
		g.holder = nil
	}
	w.withdrawn, holder = true, g.holder
	g.admit()
	return holder
}

// lockError returns the error of a writer whose context has ended while it waited for others.
func lockError(ctx context.Context, why string) *fault.Error {
	if errors.Is(context.Cause(ctx), context.DeadlineExceeded) {
		return fault.Busy(why)
	}
	return fault.Ended(ctx)
}

// longestWait returns for how long the first waiter behind t has waited, or 0. t holds the gate or waits for it.
func (g *gate) longestWait(t *Tx) time.Duration {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, w := range g.queue {
		if w.wants != t {
			return time.Since(w.since)
		}
	}
	return 0
}

// crowd is the number of waiters from which the gate limits the rate of the writers, and their latency is mostly that of the queue.
const crowd = 8

// isCrowded reports whether a crowd waits.
func (g *gate) isCrowded() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return len(g.queue) >= crowd
}

// currentHolder returns the transaction that holds the gate, or nil.
func (g *gate) currentHolder() *Tx {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.holder
}
