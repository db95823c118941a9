package driver

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rsqld/rsqld/db/sqltext"
)

// The write lock is lost with its leader. Writers that wait for it at a node would reach the next leader before the
// repetition of the transaction that had it, and change its results. With Config.RepeatTransactions, the writers of a
// Connector therefore wait in the driver.
//
// The queue only orders them. The leader's lock still isolates them, and only the leader refuses a writer or rolls back
// an idle one: a writer that has waited for most of its time continues without its turn.

// idleTurn is how long an idle transaction keeps its turn. By default, a node lets it keep the lock for as long.
const idleTurn = 5 * time.Second

// writerQueue admits one transaction or any number of single writes, in the order of their arrival.
type writerQueue struct {
	// hasWritten is set after the first write. Until then the user may be one whose transactions take no lock.
	hasWritten atomic.Bool
	// adapts reports that sql.transactions was always-concurrent when the newest adaptable transaction began. Such
	// transactions then take no turn, so that they overlap.
	adapts atomic.Bool
	// immediates counts the immediate transactions that have begun.
	immediates atomic.Uint64

	mu       sync.Mutex // guards the fields below
	turns    []*turn
	admitted int // so many of the first turns
}

// turn is the place of a writer in a writerQueue.
type turn struct {
	queue    *writerQueue
	shared   bool
	admitted chan struct{} // closed when the writer may begin
}

// enter waits for a turn. It returns nil if limit passes or ctx ends first.
func (q *writerQueue) enter(ctx context.Context, shared bool, limit time.Duration) (_ *turn, waited time.Duration) {
	t := &turn{queue: q, shared: shared, admitted: make(chan struct{})}
	q.mu.Lock()
	q.turns = append(q.turns, t)
	q.admit()
	isFree := q.admitted == len(q.turns)
	q.mu.Unlock()
	if isFree {
		return t, 0
	}
	begun := time.Now()
	select {
	case <-t.admitted:
		return t, min(time.Since(begun), limit)
	case <-time.After(limit):
	case <-ctx.Done():
	}
	t.leave()
	return nil, limit
}

func (q *writerQueue) isEmpty() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return len(q.turns) == 0
}

// admit admits the writers whose turn has come. The caller holds q.mu.
func (q *writerQueue) admit() {
	for _, t := range q.turns[q.admitted:] {
		if q.admitted > 0 && !(t.shared && q.turns[0].shared) {
			return
		}
		close(t.admitted)
		q.admitted++
	}
}

// leave ends a turn, which may be nil or have ended.
func (t *turn) leave() {
	if t == nil {
		return
	}
	q := t.queue
	q.mu.Lock()
	defer q.mu.Unlock()
	if at := slices.Index(q.turns, t); at >= 0 {
		q.turns = slices.Delete(q.turns, at, at+1)
		if at < q.admitted {
			q.admitted--
		}
		q.admit()
	}
}

// awaitTurn waits for the other writers of the Connector.
func (c *Conn) awaitTurn(ctx context.Context, shared bool, timeout time.Duration) (t *turn) {
	t, c.queued = c.connector.writers.enter(ctx, shared, turnLimit(ctx, timeout))
	return t
}

// turnLimit leaves a quarter of the time for the wait at the node.
func turnLimit(ctx context.Context, timeout time.Duration) time.Duration {
	if deadline, has := ctx.Deadline(); has {
		timeout = min(timeout, max(time.Until(deadline), 0))
	}
	return timeout - timeout/4
}

// executeInTurn executes a write outside of a transaction.
func (c *Conn) executeInTurn(ctx context.Context, r packedRequest) (*Results, error) {
	defer c.awaitTurn(ctx, true, max(c.busyTimeout, c.connector.config.BusyTimeout)).leave()
	results, err := c.executePacked(ctx, r)
	c.queued = 0
	return results, err
}

// needsLock reports whether the keyword of a statement proves that the request writes.
func (r packedRequest) needsLock() bool {
	if r.reads {
		return false
	}
	for _, s := range r.statements {
		for text := s.Sql; text != ""; _, text = sqltext.Split(text) {
			if h := sqltext.ParseHead(text); h.ChangesRows() || h.ChangesSchema() {
				return true
			}
		}
	}
	return false
}
