package store

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/rsqld/rsqld/db/internal/node/fault"
	"github.com/rsqld/rsqld/db/internal/node/task"
)

const (
	// firstAttempt is the duration of the first attempt of a multiLock. Each further one is twice as long, up to briefTime.
	firstAttempt = 100 * time.Millisecond
	// multiLockCheck is the interval at which a multiLock looks at the locks that it waits for.
	multiLockCheck = 10 * time.Millisecond
)

// errOverlap ends a transaction because a command has found no moment without one.
var errOverlap = errors.New("a command for several databases has waited since before its beginning")

// multiLock acquires a lock in each of several databases, and does not pass the wait in one of them on to the others.
//
// An attempt takes a place in all queues. If it has not got all locks after a moment, it leaves those that it has, and
// then each that it gets, until it has the last one. It keeps that one and makes the next attempt. If long transactions
// always overlap, no attempt succeeds. After half of its time, it therefore ends the transactions that have begun later.
//
// A multiLock on all databases also gets a place in each Store that is created during an attempt or after it, before
// anybody else. Its cost does not depend on the databases that have no Store.
type multiLock struct {
	stores *Stores
	// wants holds the locks alone. If it is nil, the multiLock shares them like a single write.
	wants  *holder
	lockOf func(*Store) *fairLock
	// only contains the databases of the multiLock, or is empty for all.
	only []*Store
	// beginLocks is a multiLock whose places are left and taken again together with those of this one, or nil.
	beginLocks *multiLock
	// places is guarded by Stores.mu.
	places map[*Store]place
}

// place is the position of a multiLock at one lock.
type place struct {
	store  *Store
	lock   *fairLock
	waiter *waiter
}

func writeLockOf(st *Store) *fairLock { return &st.writeLock }

func beginLockOf(st *Store) *fairLock { return &st.beginLock }

// queueAt queues at a lock of some databases, or of all if it names none. The caller must release the multiLock. Two multiLocks on several
// databases could make each other's attempts fail, so the caller holds Stores.commands unless it is passive.
func (ss *Stores) queueAt(wants *holder, lockOf func(*Store) *fairLock, only ...*Store) *multiLock {
	m := &multiLock{stores: ss, wants: wants, lockOf: lockOf, only: only, places: make(map[*Store]place)}
	m.join((*fairLock).enqueue)
	return m
}

// lock acquires the write locks of some databases, or of all if it names none, for a purpose. If alone is false, it shares them
// like a single write.
func (ss *Stores) lock(ctx context.Context, purpose string, alone bool, only ...*Store) (release func(), failed *fault.Error) {
	h, wants := holderFor(purpose), (*holder)(nil)
	if alone {
		wants = h
	}
	if len(only) != 1 {
		if failed := ss.commands.acquire(ctx, h); failed != nil {
			return nil, failed
		}
	}
	m := ss.queueAt(wants, writeLockOf, only...)
	release = func() {
		m.release()
		ss.commands.release(h)
	}
	if failed := m.await(ctx); failed != nil {
		release()
		return nil, failed
	}
	return release, nil
}

// join takes a place at each lock where the multiLock has none.
func (m *multiLock) join(enqueue func(*fairLock, *waiter) *waiter) {
	ss := m.stores
	ss.mu.Lock()
	defer ss.mu.Unlock()
	all := m.only
	if len(all) == 0 {
		all = slices.Collect(maps.Values(ss.byID))
		if !slices.Contains(ss.multiLocks, m) {
			ss.multiLocks = append(ss.multiLocks, m)
		}
	}
	for _, st := range all {
		m.add(st, enqueue)
	}
}

// add takes a place in a database unless the multiLock has one. The caller holds Stores.mu.
func (m *multiLock) add(st *Store, enqueue func(*fairLock, *waiter) *waiter) {
	if _, has := m.places[st]; !has {
		l := m.lockOf(st)
		m.places[st] = place{st, l, enqueue(l, newWaiter(m.wants, ofOperator))}
	}
}

// keep leaves all places but those in some databases.
func (m *multiLock) keep(kept []place) {
	if m.beginLocks != nil {
		m.beginLocks.keep(kept)
	}
	ss := m.stores
	ss.mu.Lock()
	defer ss.mu.Unlock()
	ss.multiLocks = slices.DeleteFunc(ss.multiLocks, func(other *multiLock) bool { return other == m })
	for st, p := range m.places {
		if !slices.ContainsFunc(kept, func(k place) bool { return k.store == st }) {
			p.lock.withdraw(p.waiter)
			delete(m.places, st)
		}
	}
}

// release leaves all locks and their queues.
func (m *multiLock) release() { m.keep(nil) }

// waiting returns the places at which it still waits.
func (m *multiLock) waiting() (waiting []place) {
	m.stores.mu.Lock()
	defer m.stores.mu.Unlock()
	for _, p := range m.places {
		if !task.IsClosed(p.waiter.ready) {
			waiting = append(waiting, p)
		}
	}
	return waiting
}

// await waits until the multiLock has all locks. ctx has a deadline.
func (m *multiLock) await(ctx context.Context) *fault.Error {
	began := time.Now()
	deadline, _ := ctx.Deadline()
	// mayEnd reports whether the multiLock may end the holders of all locks that it lacks.
	mayEnd := func(waiting []place) bool {
		return time.Since(began) >= deadline.Sub(began)/2 && !slices.ContainsFunc(waiting, func(p place) bool { return p.endable(began) == nil })
	}
	for length := firstAttempt; ; length = min(2*length, briefTime) {
		waiting := m.attempt(ctx, length)
		if len(waiting) > 0 && mayEnd(waiting) && ctx.Err() == nil {
			for _, p := range waiting {
				if h := p.endable(began); h != nil {
					h.kill(errOverlap)
				}
			}
			waiting = m.attempt(ctx, length)
		}
		if len(waiting) == 0 {
			return nil
		}
		for len(waiting) > 0 {
			if ctx.Err() != nil {
				return behindError(ctx, waiting[0].lock.currentHolder())
			}
			m.keep(waiting)
			pause(ctx, waiting)
			if waiting = m.waiting(); mayEnd(waiting) {
				break
			}
		}
		if m.beginLocks != nil {
			m.beginLocks.join((*fairLock).enqueueFirst)
			m.beginLocks.attempt(ctx, length) // the concurrent transactions that remain are repeated by their clients
		}
		m.join((*fairLock).enqueueFirst) // the writers in the queues have arrived later
	}
}

// attempt waits for all locks for a short time, and returns the places at which it has not got them.
func (m *multiLock) attempt(ctx context.Context, length time.Duration) []place {
	waiting := m.waiting()
	if len(waiting) == 0 {
		return nil
	}
	end := time.Now().Add(m.stores.answerTimeout(length))
	for ; len(waiting) > 0 && ctx.Err() == nil && time.Now().Before(end); waiting = m.waiting() {
		pause(ctx, waiting)
	}
	return waiting
}

// pause ends idle holders, as every writer that waits does, and waits for the first lock for at most multiLockCheck.
func pause(ctx context.Context, waiting []place) {
	for _, p := range waiting {
		p.lock.endIdleHolder(p.waiter)
	}
	defer waiting[0].lock.noteWait(ctx).End()
	select {
	case <-waiting[0].waiter.ready:
	case <-time.After(multiLockCheck):
	case <-ctx.Done():
	}
}

// endable returns the holder of the lock if it is an open transaction that has begun after a time and is no long job, or else nil.
func (p place) endable(since time.Time) *holder {
	h := p.lock.currentHolder()
	if h == nil || h.tx == nil || !h.begun.After(since) || h.tx.owner.Migrates() || !h.tx.isOpen() {
		return nil
	}
	return h
}

// awaitHolding is await for a passive multiLock, which keeps the locks that it gets. Its caller gives up when that delays a writer.
func (m *multiLock) awaitHolding(ctx context.Context) *fault.Error {
	return cmp.Or(task.InParallel(m.waiting(), func(p place) *fault.Error { return p.lock.wait(ctx, p.waiter) })...)
}
