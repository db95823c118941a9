package store

import (
	"cmp"
	"context"
	"slices"

	"github.com/rsqld/rsqld/db/internal/fault"
	"github.com/rsqld/rsqld/db/internal/task"
)

// claim acquires a gate in each of several databases.
//
// It takes its places in all queues at once, under Stores.mu. Any two claims therefore have the same order in all queues, and cannot
// wait for each other. A claim on all databases also gets a place in each Store that is created later, before anybody else. Its
// cost does not depend on the databases that have no Store.
type claim struct {
	stores *Stores
	// wants holds the gates alone. If it is nil, the claim shares them like a single write.
	wants  *Tx
	gateOf func(*Store) *gate
	places []place
}

// place is the position of a claim at one gate.
type place struct {
	gate   *gate
	waiter *gateWaiter
}

func writeLock(st *Store) *gate { return &st.gate }

func entrance(st *Store) *gate { return &st.entrance }

// claim queues at a gate of some databases, or of all if it names none. The caller must release the claim.
func (ss *Stores) claim(wants *Tx, gateOf func(*Store) *gate, only ...*Store) *claim {
	c := &claim{stores: ss, wants: wants, gateOf: gateOf}
	ss.mu.Lock()
	defer ss.mu.Unlock()
	for _, st := range only {
		c.enqueue(st)
	}
	if len(only) == 0 {
		for _, st := range ss.byID {
			c.enqueue(st)
		}
		ss.claims = append(ss.claims, c)
	}
	return c
}

// enqueue adds a place. The caller holds Stores.mu.
func (c *claim) enqueue(st *Store) {
	g := c.gateOf(st)
	c.places = append(c.places, place{g, g.enqueue(c.wants)})
}

// await waits until the claim has all gates. It waits at them concurrently, so that the time limits of their holders do not add up.
func (c *claim) await(ctx context.Context) *fault.Error {
	c.stores.mu.Lock()
	waiting := slices.DeleteFunc(slices.Clone(c.places), func(p place) bool { return task.IsClosed(p.waiter.ready) })
	c.stores.mu.Unlock()
	return cmp.Or(task.InParallel(waiting, func(p place) *fault.Error { return p.gate.wait(ctx, p.waiter) })...)
}

// acquire is await, and releases the claim after an error.
func (c *claim) acquire(ctx context.Context) (release func(), failed *fault.Error) {
	if failed := c.await(ctx); failed != nil {
		c.release()
		return nil, failed
	}
	return c.release, nil
}

// release leaves all gates and their queues.
func (c *claim) release() {
	ss := c.stores
	ss.mu.Lock()
	defer ss.mu.Unlock()
	ss.claims = slices.DeleteFunc(ss.claims, func(other *claim) bool { return other == c })
	for _, p := range c.places {
		p.gate.withdraw(p.waiter)
	}
}
