package read

import (
	"context"
	"time"

	"github.com/rsqld/rsqld/db/internal/share"
	"github.com/rsqld/rsqld/transport/wire"
)

// Most reads that are too large for Quick return a page of results, such as 100 wide rows. So each Query computes its
// first page in one piece, and takes turns only if it continues beyond that:
//
//   - It waits for a core before it takes a connection. Any number of clients then share a few connections, whose pages
//     and statements are cached.
//   - It does not pause for its client, which would put it at the end of the queue again.
//   - It may use the last core soon after a write, because it returns the core within about a millisecond.
//
// Higher limits for Quick would do the same, but those reads cannot be cancelled, belong to no user, and run all at
// once.

// A first page ends after pageSteps steps, pageBytes of rows or sliceTime.
const (
	pageSteps = 3000
	pageBytes = 120 << 10
)

// acquireFor is acquire for a read. It begins the first page, unless it has to open a connection or wait for one, which
// must not occupy a core.
func (p *Pool) acquireFor(q *query) (*reader, error) {
	limits, user := q.limits, share.UserOf(q.ctx)
	if err := p.awaitSlot(q.ctx, user); err != nil {
		return nil, err
	}
	limits.lendLastCore()
	if q.ctx.Err() != nil || limits.computing.Wait(q.ctx, user) != nil {
		limits.Slots.Free(user, 1)
		return nil, context.Cause(q.ctx)
	}
	found, _, _ := p.reading.takeOpen() // awaitReader returns the error
	if found == nil {
		limits.computing.Free(user, 1)
		return p.awaitReader(q.ctx, user)
	}
	found.temp.user, found.spare, q.onFirstPage = user, false, true
	return found, nil
}

// beginTurn waits for a turn, unless the read is on its first page.
func (q *query) beginTurn() error {
	if q.onFirstPage {
		return nil
	}
	return q.limits.BeginTurn(q.ctx, q.user)
}

// endTurn ends the first page or the turn of the read.
func (q *query) endTurn() {
	if !q.onFirstPage {
		q.limits.EndTurn(q.user)
		return
	}
	q.onFirstPage = false
	q.limits.computing.Free(q.user, 1)
}

// yield waits for the next turn if the first page or the turn is used up.
func (q *query) yield() {
	switch {
	case !q.onFirstPage:
		q.turnStart = q.limits.Yield(q.user, q.turnStart)
	case q.done.Steps >= pageSteps || time.Since(q.turnStart) >= sliceTime:
		q.endTurn()
		q.limits.awaitTurn(q.user)
		q.turnStart = time.Now()
	}
}

// grow makes room for a row. A page of more than a few short rows gets its whole buffer at once, instead of being
// copied at each doubling.
func (q *query) grow(rowBytes int) {
	const fewRows = 1 << 10
	if q.onFirstPage && len(q.packed)+rowBytes > max(cap(q.packed), fewRows) {
		rowBytes = max(rowBytes, pageBytes-len(q.packed))
	}
	q.packed = wire.GrowBuffer(q.packed, rowBytes)
}

// isFull reports whether the packed rows, of which the last has a size, are due for the sink.
func (q *query) isFull(lastRow int) bool {
	if q.onFirstPage && lastRow < bufferBytes {
		return len(q.packed) >= pageBytes
	}
	return len(q.packed) >= bufferBytes
}

// runPaged is runOn for a reader of acquireFor. It keeps the reader until the sink has emptied a large buffer, so that
// the user's share of the readers bounds the memory of clients that take no rows.
func (q *query) runPaged(reader *reader, text string, args []byte) error {
	if err := q.runOn(reader, text, args); err != nil || cap(q.packed) < pageBytes {
		return err
	}
	return q.flush()
}
