package store

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rsqld/rsqld/db/engine"
	"github.com/rsqld/rsqld/db/internal/engine/txn"
	"github.com/rsqld/rsqld/db/internal/usage"
)

// If two concurrent transactions read a row and write it back, one has a conflict. After that the text of the read is
// hot: a transaction that executes it takes a guard for its rows, and keeps it until its end. Others wait for the
// guard, and then read the new row. Guards only order transactions. Validation alone decides whether one commits, so
// it is always safe to continue without a guard.

const (
	// hotTime is how long a text stays hot after a conflict, or after a wait that has prevented one.
	hotTime = 10 * time.Second
	// guardLease is the time after which a holder loses a guard to a waiter, unless it waits itself.
	guardLease = 500 * time.Millisecond
	// maxGuardWait bounds the waits of a request.
	maxGuardWait = 3 * time.Second
	// commonAfter is the number of consecutive readers with an unchanged result after which a guard lets all pass.
	commonAfter = 8
	// maxRemembered bounds the hot texts of a database, and the guards without a holder.
	maxRemembered = 1024
	// maxGuardTexts bounds the results that a guard remembers.
	maxGuardTexts = 16
)

var errDeadlock = fmt.Errorf("%w, or is about to: both wait for each other (deadlock)", engine.ErrConflict)

// guards contains those of a database. The zero value is ready for use.
type guards struct {
	mu sync.Mutex // also guards the fields of each guard and reader
	// hot contains the time until which each text is hot.
	hot    map[uint64]time.Time
	byRows map[uint64]*guard
}

// guard orders the transactions that execute hot texts for the same rows.
type guard struct {
	rows uint64
	// holder is nil only if queue is empty.
	holder *reader
	queue  []*reader
	// results contains the hash of what each text has read last. unchanged counts the waiters that have read it again.
	results   map[uint64]uint64
	unchanged int
	// isFresh reports that the holder has not read yet, and wasAwaited that it has waited.
	isFresh, wasAwaited bool
}

// reader is a transaction as the guards know it.
type reader struct {
	// name returns the id of its session.
	name func() string
	// held contains the guards that it has got, and since is the end of its last wait or the time of the newest one.
	held  []*guard
	since time.Time
	// awaited is the guard for which it waits, or nil. It may be read without the lock. ready is closed after the wait.
	awaited  atomic.Pointer[guard]
	ready    chan struct{}
	hasEnded bool
}

// noteConflict makes the text of a label hot.
func (gs *guards) noteConflict(l txn.Label) {
	if l == (txn.Label{}) {
		return
	}
	gs.mu.Lock()
	defer gs.mu.Unlock()
	if gs.hot == nil {
		gs.hot, gs.byRows = make(map[uint64]time.Time), make(map[uint64]*guard)
	}
	if len(gs.hot) >= maxRemembered {
		clear(gs.hot)
	}
	gs.hot[l.Text] = time.Now().Add(hotTime)
	if g := gs.byRows[l.Rows]; g != nil {
		g.unchanged = 0
	}
}

// request takes the guard of a label if one is needed. If mustWait is set, the caller must call wait.
func (gs *guards) request(r *reader, l txn.Label) (mustWait bool, err error) {
	gs.mu.Lock()
	defer gs.mu.Unlock()
	if until, is := gs.hot[l.Text]; !is || r.hasEnded || time.Now().After(until) {
		return false, nil
	}
	g := gs.byRows[l.Rows]
	if g == nil {
		if len(gs.byRows) >= maxRemembered {
			maps.DeleteFunc(gs.byRows, func(_ uint64, g *guard) bool { return g.holder == nil })
		}
		g = &guard{rows: l.Rows, results: make(map[uint64]uint64)}
		gs.byRows[l.Rows] = g
	}
	switch {
	case g.holder == r, g.unchanged >= commonAfter:
		return false, nil
	case g.holder == nil:
		g.grant(r, false)
		return false, nil
	}
	for next := g; next != nil; next = next.holder.awaited.Load() {
		if next.holder == r {
			return false, errDeadlock
		}
	}
	// One that holds guards precedes those without any. That shortens the chains of waiters, and so avoids deadlocks.
	place := slices.IndexFunc(g.queue, func(other *reader) bool { return len(r.held) > 0 && len(other.held) == 0 })
	if place < 0 {
		place = len(g.queue)
	}
	g.queue, r.ready = slices.Insert(g.queue, place, r), make(chan struct{})
	r.awaited.Store(g)
	return true, nil
}

// wait returns when the reader has the guard, needs none or has ended, or when ctx ends.
func (gs *guards) wait(ctx context.Context, r *reader) {
	defer usage.Begin(ctx, &usage.Wait{For: "contended row", Blocker: func() string { return gs.blocker(r) }}).End()
	timer := time.NewTimer(gs.checkLease(r))
	defer timer.Stop()
	for {
		select {
		case <-r.ready:
			return
		case <-timer.C:
			timer.Reset(gs.checkLease(r))
		case <-ctx.Done():
			gs.mu.Lock()
			r.endWait()
			gs.mu.Unlock()
			return
		}
	}
}

// blocker names the session for which a reader waits.
func (gs *guards) blocker(r *reader) string {
	gs.mu.Lock()
	defer gs.mu.Unlock()
	if g := r.awaited.Load(); g != nil {
		return g.holder.name()
	}
	return ""
}

// checkLease takes the guard for which r waits from a slow holder. It returns the time until the next check.
func (gs *guards) checkLease(r *reader) time.Duration {
	gs.mu.Lock()
	defer gs.mu.Unlock()
	if g := r.awaited.Load(); g != nil && g.holder.awaited.Load() == nil {
		if left := guardLease - time.Since(g.holder.since); left > 0 {
			return left
		}
		g.pass()
	}
	return guardLease
}

// noteResult learns from the hash of what a reader has read whether its wait was useful.
func (gs *guards) noteResult(r *reader, l txn.Label, result uint64) {
	gs.mu.Lock()
	defer gs.mu.Unlock()
	g := gs.byRows[l.Rows]
	if g == nil || g.holder != r || !g.isFresh {
		return
	}
	switch last, isKnown := g.results[l.Text]; {
	case !g.wasAwaited, !isKnown:
	case result != last:
		g.unchanged, gs.hot[l.Text] = 0, time.Now().Add(hotTime)
	default:
		g.unchanged++
	}
	if len(g.results) >= maxGuardTexts {
		clear(g.results)
	}
	g.results[l.Text], g.isFresh = result, false
	for g.unchanged >= commonAfter && len(g.queue) > 0 {
		g.queue[0].endWait()
	}
}

// release ends the wait of a reader, and releases its guards. It gets no further ones.
func (gs *guards) release(r *reader) {
	gs.mu.Lock()
	defer gs.mu.Unlock()
	r.endWait()
	for _, g := range r.held {
		if g.holder != r {
			continue
		}
		g.pass()
		if g.holder == nil && g.unchanged == 0 {
			delete(gs.byRows, g.rows)
		}
	}
	r.held, r.hasEnded = nil, true
}

// pass gives the guard to the first waiter, if there is one.
func (g *guard) pass() {
	g.holder = nil
	if len(g.queue) > 0 {
		g.grant(g.queue[0], true)
		g.holder.endWait()
	}
}

func (g *guard) grant(r *reader, hasWaited bool) {
	g.holder, g.isFresh, g.wasAwaited = r, true, hasWaited
	r.held, r.since = append(r.held, g), time.Now()
}

// endWait removes the reader from its queue, if it is in one.
func (r *reader) endWait() {
	if g := r.awaited.Swap(nil); g != nil {
		g.queue = slices.DeleteFunc(g.queue, func(other *reader) bool { return other == r })
		r.since = time.Now()
		close(r.ready)
	}
}
