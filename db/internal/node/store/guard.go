package store

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rsqld/rsqld/db/internal/engine/txn"
	"github.com/rsqld/rsqld/db/internal/usage"
)

// If two concurrent transactions read a row and write it back, one has a conflict. To prevent that, a statement first
// claims its columns at the guard of its rows, until the end of its transaction. It waits while its claim collides with
// that of another transaction, and then sees the new row. label.go estimates the rows, and habit.go the columns.
//
// Guards only order transactions. Validation alone decides whether one commits, so it is always safe to continue
// without waiting.

const (
	// guardLease is the time without a request after which a transaction loses a claim for which another one waits.
	guardLease = txn.ShortestTurn
	// maxGuardWait bounds the waits of a request.
	maxGuardWait = 3 * time.Second
	// commonAfter is the number of consecutive needless guesses after which a guard ignores guesses. ORMs read a row
	// with the same text whether they will write it or not, and the readers of a popular row must overlap.
	commonAfter = 8
	// maxRemembered bounds the habits of a database, and the guards without a claim.
	maxRemembered = 1024
)

// guards contains those of a database. The zero value is ready for use.
type guards struct {
	mu     sync.Mutex // also guards the fields of each guard, claim and claimant
	habits habits
	byRows map[uint64]*guard
	// searches counts the searches for a deadlock.
	searches uint64
}

// guard orders the transactions that use the same rows.
type guard struct {
	rows uint64
	// A claim in the queue waits for those in held and before it in the queue with which it collides.
	held, queue []*claim
	// needless counts the consecutive transactions that were awaited here, and have not reused what they had claimed.
	needless int
}

// claim is that of one statement.
type claim struct {
	by    *claimant
	guard *guard
	habit *habit
	// own is the access of the statement. access also contains the guess of its habit, unless the guard ignores that.
	own, access access
}

// claimant is a transaction or a single write as the guards know it.
type claimant struct {
	// name returns the id of its session.
	name func() string
	// idleSince returns the time of the last request, unless one is running.
	idleSince func() (time.Time, bool)
	// ordersIDs is BeginOptions.OrderIDs. It never changes.
	ordersIDs bool

	history history
	// claims contains all that it has made, including those that it has lost.
	claims []*claim
	// awaited is its claim in a queue, or nil. It may be read without the lock. ready is closed after the wait.
	awaited atomic.Pointer[claim]
	ready   chan struct{}
	// visited is the number of the last search for a deadlock that has reached it.
	visited  uint64
	hasEnded bool
}

// noteConflict records that the text of a label has had a conflict, or has caused one. It ignores the zero Label.
func (gs *guards) noteConflict(l txn.Label) {
	if l == (txn.Label{}) {
		return
	}
	gs.mu.Lock()
	defer gs.mu.Unlock()
	if h := gs.habits.byText[l.Text]; h != nil {
		h.hasConflicted = true
	}
}

// hasConflicted reports whether noteConflict was called for the text of a label.
func (gs *guards) hasConflicted(l txn.Label) bool {
	gs.mu.Lock()
	defer gs.mu.Unlock()
	h := gs.habits.byText[l.Text]
	return h != nil && h.hasConflicted
}

// noteInsert records whether the text of a label has generated keys. If its first run has not, those that have taken
// turns as a precaution continue.
func (gs *guards) noteInsert(l txn.Label, generatesKeys bool) {
	gs.mu.Lock()
	defer gs.mu.Unlock()
	h, g := gs.habits.byText[l.Text], gs.byRows[l.Rows]
	if h == nil {
		return
	}
	wasNeedless := !h.hasRun && !generatesKeys && !h.hasConflicted
	h.hasRun, h.generatesKeys = true, h.generatesKeys || generatesKeys
	if !wasNeedless || g == nil {
		return
	}
	for _, x := range slices.Concat(g.held, g.queue) {
		if x.habit == h {
			x.own.reads, x.access.reads = nil, nil
		}
	}
	g.admit()
}

// request makes the claim for a text of a transaction, if it needs one. If mustWait is set, the caller must call wait.
func (gs *guards) request(c *claimant, l label, text string) (mustWait bool) {
	gs.mu.Lock()
	defer gs.mu.Unlock()
	h := gs.habits.of(l, text)
	c.history.add(h)
	own, guess, ok := h.needs(c.ordersIDs)
	if !ok || c.hasEnded {
		return false
	}
	g := gs.guardOf(l.Rows)
	if g.needless >= commonAfter {
		guess = nil
	}
	return gs.add(&claim{c, g, h, own, access{own.reads.union(guess), own.writes.union(guess)}})
}

// requestSingle is request for a write outside of a transaction. It cannot have a conflict, so it claims no reads.
func (gs *guards) requestSingle(c *claimant, l label, text string) (mustWait bool) {
	gs.mu.Lock()
	defer gs.mu.Unlock()
	// An insert makes its claim even if it is the first: a transaction that is ahead of it at the write lock would
	// otherwise generate the same key.
	if gs.byRows[l.Rows] == nil && !l.Inserts {
		return false
	}
	h := gs.habits.of(l, text)
	own, _, _ := h.needs(false)
	own.reads = nil
	return gs.add(&claim{c, gs.guardOf(l.Rows), h, own, own})
}

func (gs *guards) guardOf(rows uint64) *guard {
	g := gs.byRows[rows]
	if g == nil {
		if gs.byRows == nil {
			gs.byRows = make(map[uint64]*guard)
		}
		g = &guard{rows: rows}
		gs.byRows[rows] = g
	}
	return g
}

// add grants a claim, or puts it into the queue of its guard. A claim that would complete a deadlock is granted.
func (gs *guards) add(x *claim) (mustWait bool) {
	c, g := x.by, x.guard
	if slices.ContainsFunc(g.held, x.isWithin) {
		return false
	}
	// A transaction that holds rows precedes those that hold none. That shortens the chains of waiters, and so avoids
	// deadlocks. If a waiter before it waits for it, it takes the first place.
	places := []int{len(g.queue), 0}
	holdsNone := func(other *claim) bool { return !other.by.holdsRows() }
	if c.holdsRows() && slices.ContainsFunc(g.queue, holdsNone) {
		places[0] = slices.IndexFunc(g.queue, holdsNone)
	}
	c.claims = append(c.claims, x)
	for _, place := range places {
		if x.blocker(g.queue[:place]) == nil {
			break
		}
		g.queue = slices.Insert(g.queue, place, x)
		if gs.searches++; len(c.claims) == 1 || !gs.leadsTo(x, c) {
			c.ready = make(chan struct{})
			c.awaited.Store(x)
			return true
		}
		g.queue = slices.Delete(g.queue, place, place+1)
	}
	g.held = append(g.held, x)
	return false
}

// holdsRows reports whether c was granted a claim, except those of inserts, for which others seldom wait.
func (c *claimant) holdsRows() bool {
	return slices.ContainsFunc(c.claims, func(x *claim) bool { return !x.habit.inserts && x != c.awaited.Load() })
}

// isWithin reports whether a claim that is held makes x unnecessary.
func (x *claim) isWithin(held *claim) bool {
	return held.by == x.by && held.access.reads.includes(x.own.reads) && held.access.writes.includes(x.own.writes)
}

func (x *claim) collides(other *claim) bool {
	return other.by != x.by && x.access.collides(other.access)
}

// blocker returns a claim that is held or in ahead, and for which x must wait. It returns nil if there is none.
func (x *claim) blocker(ahead []*claim) *claim {
	for _, list := range [...][]*claim{x.guard.held, ahead} {
		if i := slices.IndexFunc(list, x.collides); i >= 0 {
			return list[i]
		}
	}
	return nil
}

// ahead returns the claims that precede x in its queue.
func (x *claim) ahead() []*claim { return x.guard.queue[:slices.Index(x.guard.queue, x)] }

// leadsTo reports whether a claim in a queue waits for c, directly or through others.
func (gs *guards) leadsTo(x *claim, c *claimant) bool {
	for _, list := range [...][]*claim{x.guard.held, x.ahead()} {
		for _, other := range list {
			if other.by.visited == gs.searches || !x.collides(other) {
				continue
			}
			other.by.visited = gs.searches
			if next := other.by.awaited.Load(); other.by == c || next != nil && gs.leadsTo(next, c) {
				return true
			}
		}
	}
	return false
}

// wait returns when the claim is granted or the claimant has ended. At the deadline, or when ctx ends, it grants the
// claim regardless of others.
func (gs *guards) wait(ctx context.Context, c *claimant, deadline time.Time) {
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	defer usage.Begin(ctx, &usage.Wait{For: "contended row", Blocker: func() string { return gs.blocker(c) }}).End()
	timer := time.NewTimer(gs.checkLeases(c))
	defer timer.Stop()
	for {
		select {
		case <-c.ready:
			return
		case <-timer.C:
			timer.Reset(gs.checkLeases(c))
		case <-ctx.Done():
			gs.mu.Lock()
			c.endWait()
			gs.mu.Unlock()
			return
		}
	}
}

// blocker names a session for which a claimant waits.
func (gs *guards) blocker(c *claimant) string {
	gs.mu.Lock()
	defer gs.mu.Unlock()
	if x := c.awaited.Load(); x != nil {
		return x.blocker(x.ahead()).by.name()
	}
	return ""
}

// checkLeases removes the claims of idle transactions for which c waits. It returns the time until the next check.
func (gs *guards) checkLeases(c *claimant) time.Duration {
	gs.mu.Lock()
	defer gs.mu.Unlock()
	x, next := c.awaited.Load(), guardLease
	if x == nil {
		return next
	}
	g, before := x.guard, len(x.guard.held)
	g.held = slices.DeleteFunc(g.held, func(held *claim) bool {
		since, isIdle := held.by.idleSince()
		if !isIdle || !x.collides(held) {
			return false
		}
		left := guardLease - time.Since(since)
		if left > 0 {
			next = min(next, left)
		}
		return left <= 0
	})
	if len(g.held) < before {
		g.admit()
	}
	return next
}

// release ends the wait of a claimant, and removes its claims. It makes no further ones.
func (gs *guards) release(c *claimant) {
	gs.mu.Lock()
	defer gs.mu.Unlock()
	c.endWait()
	for _, e := range c.history {
		e.habit.isKnown = true
	}
	for _, x := range c.claims {
		g := x.guard
		i := slices.Index(g.held, x)
		if i < 0 {
			continue
		}
		g.held = slices.Delete(g.held, i, i+1)
		g.noteEnd(x)
		g.admit()
		if len(g.held) == 0 && (g.needless == 0 || len(gs.byRows) > maxRemembered) {
			delete(gs.byRows, g.rows)
		}
	}
	c.claims, c.hasEnded = nil, true
}

// noteEnd learns from a claim that was held until the end of its transaction whether guesses help at this guard.
func (g *guard) noteEnd(x *claim) {
	isAwaitedGuess := func(waiting *claim) bool { return x.collides(waiting) && !x.own.collides(waiting.own) }
	switch {
	case x.by.history.hasReused(x.habit):
		g.needless = 0
	case slices.ContainsFunc(g.queue, isAwaitedGuess):
		g.needless++
	}
	if g.needless >= commonAfter {
		for _, list := range [...][]*claim{g.held, g.queue} {
			for _, other := range list {
				other.access = other.own
			}
		}
	}
}

// admit grants the claims in the queue that need not wait any longer.
func (g *guard) admit() {
	for i := 0; i < len(g.queue); {
		if x := g.queue[i]; x.blocker(g.queue[:i]) == nil {
			x.by.endWait()
		} else {
			i++
		}
	}
}

// endWait grants the claim for which c waits, if there is one.
func (c *claimant) endWait() {
	if x := c.awaited.Swap(nil); x != nil {
		g := x.guard
		g.queue = slices.DeleteFunc(g.queue, func(other *claim) bool { return other == x })
		g.held = append(g.held, x)
		close(c.ready)
	}
}
