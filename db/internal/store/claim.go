package store

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/rsqld/rsqld/db/internal/fault"
	"github.com/rsqld/rsqld/db/internal/task"
)

const (
	// firstAttempt is the duration of the first attempt of a claim. Each further one is twice as long, up to briefTime.
	firstAttempt = 100 * time.Millisecond
	// claimCheck is the interval at which a claim looks at the gates that it waits for.
	claimCheck = 10 * time.Millisecond
)

// errOverlap ends a transaction because a command has found no moment without one.
var errOverlap = errors.New("a command for several databases has waited since before its beginning")

// claim acquires a gate in each of several databases, and does not pass the wait in one of them on to the others.
//
// An attempt takes a place in all queues. If it has not got all gates after a moment, the claim leaves those that it has, and then each
// that it gets, until it has the last one. It keeps that one and makes the next attempt. If long transactions always overlap, no attempt
// succeeds. After half of its time, the claim therefore ends the transactions that have begun after it.
//
// A claim on all databases also gets a place in each Store that is created during an attempt or after it, before anybody else. Its cost
// does not depend on the databases that have no Store.
type claim struct {
	stores *Stores
	// wants holds the gates alone. If it is nil, the claim shares them like a single write.
	wants  *Tx
	gateOf func(*Store) *gate
	// only contains the databases of the claim, or is empty for all.
	only []*Store
	// entrances is a claim whose places are left and taken again together with those of this one, or nil.
	entrances *claim
	// places is guarded by Stores.mu.
	places map[*Store]place
}

// place is the position of a claim at one gate.
type place struct {
	store  *Store
	gate   *gate
	waiter *gateWaiter
}

func writeLock(st *Store) *gate { return &st.gate }

func entrance(st *Store) *gate { return &st.entrance }

// claim queues at a gate of some databases, or of all if it names none. The caller must release the claim. Two claims on several
// databases could make each other's attempts fail, so the caller holds Stores.commands unless it is patient.
func (ss *Stores) claim(wants *Tx, gateOf func(*Store) *gate, only ...*Store) *claim {
	c := &claim{stores: ss, wants: wants, gateOf: gateOf, only: only, places: make(map[*Store]place)}
	c.join((*gate).enqueue)
	return c
}

// lock acquires the write locks of some databases, or of all if it names none, for a purpose. If alone is false, it shares them
// like a single write.
func (ss *Stores) lock(ctx context.Context, purpose string, alone bool, only ...*Store) (release func(), failed *fault.Error) {
	holder, wants := holderFor(purpose), (*Tx)(nil)
	if alone {
		wants = holder
	}
	if len(only) != 1 {
		if failed := ss.commands.acquire(ctx, holder); failed != nil {
			return nil, failed
		}
	}
	c := ss.claim(wants, writeLock, only...)
	release = func() {
		c.release()
		ss.commands.release(holder)
	}
	if failed := c.await(ctx); failed != nil {
		release()
		return nil, failed
	}
	return release, nil
}

// join takes a place at each gate where the claim has none.
func (c *claim) join(enqueue func(*gate, *Tx) *gateWaiter) {
	ss := c.stores
	ss.mu.Lock()
	defer ss.mu.Unlock()
	all := c.only
	if len(all) == 0 {
		all = slices.Collect(maps.Values(ss.byID))
		if !slices.Contains(ss.claims, c) {
			ss.claims = append(ss.claims, c)
		}
	}
	for _, st := range all {
		c.add(st, enqueue)
	}
}

// add takes a place in a database unless the claim has one. The caller holds Stores.mu.
func (c *claim) add(st *Store, enqueue func(*gate, *Tx) *gateWaiter) {
	if _, has := c.places[st]; !has {
		g := c.gateOf(st)
		c.places[st] = place{st, g, enqueue(g, c.wants)}
	}
}

// keep leaves all places but those in some databases.
func (c *claim) keep(kept []place) {
	if c.entrances != nil {
		c.entrances.keep(kept)
	}
	ss := c.stores
	ss.mu.Lock()
	defer ss.mu.Unlock()
	ss.claims = slices.DeleteFunc(ss.claims, func(other *claim) bool { return other == c })
	for st, p := range c.places {
		if !slices.ContainsFunc(kept, func(k place) bool { return k.store == st }) {
			p.gate.withdraw(p.waiter)
			delete(c.places, st)
		}
	}
}

// release leaves all gates and their queues.
func (c *claim) release() { c.keep(nil) }

// waiting returns the places at which the claim does not have the gate.
func (c *claim) waiting() (waiting []place) {
	c.stores.mu.Lock()
	defer c.stores.mu.Unlock()
	for _, p := range c.places {
		if !task.IsClosed(p.waiter.ready) {
			waiting = append(waiting, p)
		}
	}
	return waiting
}

// await waits until the claim has all gates. ctx has a deadline.
func (c *claim) await(ctx context.Context) *fault.Error {
	began := time.Now()
	deadline, _ := ctx.Deadline()
	// mayEnd reports whether the claim may end the holders of all gates that it lacks.
	mayEnd := func(waiting []place) bool {
		return time.Since(began) >= deadline.Sub(began)/2 && !slices.ContainsFunc(waiting, func(p place) bool { return p.endable(began) == nil })
	}
	for length := firstAttempt; ; length = min(2*length, briefTime) {
		waiting := c.attempt(ctx, length)
		if len(waiting) > 0 && mayEnd(waiting) && ctx.Err() == nil {
			for _, p := range waiting {
				if t := p.endable(began); t != nil {
					t.Kill(errOverlap)
				}
			}
			waiting = c.attempt(ctx, length)
		}
		if len(waiting) == 0 {
			return nil
		}
		for len(waiting) > 0 {
			if ctx.Err() != nil {
				return behindError(ctx, waiting[0].gate.currentHolder())
			}
			c.keep(waiting)
			pause(ctx, waiting)
			if waiting = c.waiting(); mayEnd(waiting) {
				break
			}
		}
		if c.entrances != nil {
			c.entrances.join((*gate).enqueueFirst)
			c.entrances.attempt(ctx, length) // the concurrent transactions that remain are repeated by their clients
		}
		c.join((*gate).enqueueFirst) // the writers in the queues have arrived later
	}
}

// attempt waits for all gates for a short time, and returns the places at which it has not got them.
func (c *claim) attempt(ctx context.Context, length time.Duration) []place {
	waiting := c.waiting()
	if len(waiting) == 0 {
		return nil
	}
	end := time.Now().Add(c.stores.answerTimeout(length))
	for ; len(waiting) > 0 && ctx.Err() == nil && time.Now().Before(end); waiting = c.waiting() {
		pause(ctx, waiting)
	}
	return waiting
}

// pause ends idle holders, as every writer that waits does, and waits for the first gate for at most claimCheck.
func pause(ctx context.Context, waiting []place) {
	for _, p := range waiting {
		p.gate.endIdleHolder(p.waiter)
	}
	select {
	case <-waiting[0].waiter.ready:
	case <-time.After(claimCheck):
	case <-ctx.Done():
	}
}

// endable returns the holder of the gate if it is an open transaction that has begun after a time and is no long job, or else nil.
func (p place) endable(since time.Time) *Tx {
	t := p.gate.currentHolder()
	if t == nil || t.owner == nil || !t.begun.After(since) || t.owner.Migrates() || !t.isOpen() {
		return nil
	}
	return t
}

// awaitHolding is await for a patient claim, which keeps the gates that it gets. Its caller gives up when that delays a writer.
func (c *claim) awaitHolding(ctx context.Context) *fault.Error {
	return cmp.Or(task.InParallel(c.waiting(), func(p place) *fault.Error { return p.gate.wait(ctx, p.waiter) })...)
}
