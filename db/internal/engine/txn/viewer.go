package txn

import (
	"cmp"
	"context"
	"errors"
	"sync/atomic"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/share"
)

// Suppose that A and B each update 50 rows, one statement at a time. The writer holds the changes of only one of them,
// so each turn replays all earlier updates, while the other waits. Therefore A moves to a view: a read-only connection
// that keeps A's changes in its page cache, on top of a snapshot.
//
//  1. After 8 replayed statements, A takes a view from [Views], and validates its statements there: a rebase.
//  2. Its further statements run once, on the view and without the write lock.
//  3. B commits. A's next update fetches no page that B has changed, so its result counts (viewconn.go).
//  4. A later one does: a miss. It is taken back, and runs again after another rebase. While B's entry is pending, it
//     runs on the writer instead, because no snapshot has that entry (summary.go).
//  5. A's commit validates all statements on the writer, as it does without a view.
//
// A view is thus only a cache, which a checkpoint or a lack of memory may discard at any time. All that is unusual
// happens on the writer: errors, conflicts, changes of the schema, long statements, and the decision to keep the lock.

const (
	// viewAfter is the number of statements that a transaction replays on the writer before it takes a view.
	viewAfter = 8
	// A miss costs a rebase, which missCost statements on the view make up for. A transaction with maxDebt stays on the
	// writer.
	missCost = 8
	maxDebt  = 16
)

// ErrNeedsLock reports that a call with Request.IsUnlocked had no effect. The caller repeats it with the write lock.
var ErrNeedsLock = errors.New("the statement needs the write lock")

// These errors say why the result of a statement on a view does not count. No client gets an error from a view.
var (
	errOldSnapshot = errors.New("the statement needs a newer snapshot")
	errNeedsWriter = errors.New("the statement needs the writer")
	errUnsuited    = errors.New("the transaction needs the writer from now on")
)

// viewer decides for one transaction which statements run on a view, and runs them there.
type viewer struct {
	t *Transaction
	// awaited is nil, or an entry that the next snapshot must contain.
	//
	// At first it is the last one before the transaction, which its client may know from a follower. A confirmation of
	// the leader then proves that a snapshot contains all earlier writes, even if it follows the snapshot. After a
	// miss, it is the last of the entries that may have caused it.
	awaited *Pending
	// replayed counts the statements that were due for a replay, also those that a shortcut has omitted.
	replayed int
	// debt grows by missCost with each miss, and shrinks by one with each statement that counts.
	debt int
	// hasMissed is set from a miss to the next call on the writer.
	hasMissed bool
	// mayOwn is false if the transaction has no view.
	mayOwn atomic.Bool
}

// WantsView reports whether the first statement of a text is likely to succeed with Request.IsUnlocked.
func (t *Transaction) WantsView(text string) bool {
	return t.viewer.isDue() && classify(text).suitsView()
}

// suitsView reports whether a private transaction can execute the statement.
func (s statement) suitsView() bool { return s.changesRows || s.isSelect || s.movesSavepoint }

// isDue reports whether a view would save the transaction more than it costs.
func (v *viewer) isDue() bool {
	t := v.t
	if t.keepsLock || t.m.current.Load() == t { // the writer has nothing to replay
		return false
	}
	return v.replayed >= t.m.viewAfter && v.debt < maxDebt && !v.hasMissed && v.awaited.isApplied()
}

// call runs f for a statement on a view, if it is due. If it returns false, that has had no effect.
func (v *viewer) call(ctx context.Context, s statement, f callFunc) bool {
	if !v.isDue() || !s.suitsView() || !v.ensureSummary(ctx) {
		return false
	}
	counts, err := v.attempt(ctx, f)
	if errors.Is(err, errOldSnapshot) {
		v.debt += missCost
		counts, err = v.attempt(ctx, f)
	}
	switch {
	case counts:
		v.debt--
	case errors.Is(err, errUnsuited):
		v.debt = maxDebt
	case err != nil:
		v.debt += missCost
		v.hasMissed = true
	}
	if v.t.Err() != nil {
		v.t.keys.Release() // f may have reserved ids after the end
		v.leave()
		return false
	}
	return counts
}

// ensureSummary reports whether there is a summary. It makes one if the caller has the write lock.
func (v *viewer) ensureSummary(ctx context.Context) bool {
	t := v.t
	if t.m.views.summary.Load() != nil {
		return true
	}
	if t.request.IsUnlocked {
		return false
	}
	awaited, err := t.onSpeculation(ctx, func(_ context.Context, h *Hold) error {
		t.m.latest.Store(t) // so that its end closes the SQLite transaction
		if !h.summarize(nil) {
			v.debt = maxDebt
		}
		if t.Err() != nil {
			h.remove(t)
		}
		return nil
	})
	return awaited == nil && err == nil // otherwise the call on the writer waits, or returns the same error
}

// attempt calls f at most once, and reports whether its result counts. It returns neither true nor an error if there is
// no view.
func (v *viewer) attempt(ctx context.Context, f callFunc) (counts bool, err error) {
	t, config := v.t, &v.t.m.config
	s := t.m.views.summary.Load()
	if s == nil || (t.base.isSet() && t.base.schema != s.schema) {
		return false, nil
	}
	if cmp.Or(t.Err(), ctx.Err(), config.Refusal()) != nil {
		return false, nil // the writer reports it
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	taken, isNew := t.m.views.acquire(t, share.UserOf(ctx), cancel)
	if taken == nil {
		return false, nil
	}
	v.mayOwn.Store(true)
	config.Reads.Limits().BeginWrite()
	defer config.Reads.Limits().EndWrite()
	returned := false
	defer func() {
		if returned {
			t.m.views.release(taken, fateAfter(err))
			return
		}
		t.markEnded(errPanicked)
		t.m.views.release(taken, closed)
	}()
	c := &viewConn{t: t, view: taken, summary: s}
	err = c.call(ctx, isNew, f)
	returned = true
	if err != nil {
		t.counts.ViewMisses.Add(1)
	}
	return err == nil, err
}

// fateAfter discards a view after any error, because it may contain a statement that does not count. An error of the
// environment may leave SQLite's memory inconsistent, and so closes it.
func fateAfter(err error) fate {
	switch {
	case err == nil:
		return kept
	case errors.Is(err, errOldSnapshot), errors.Is(err, errNeedsWriter), errors.Is(err, errUnsuited),
		errors.Is(err, ErrConflict), model.Interrupted(err), model.Deterministic(err):
		return discarded
	}
	return closed
}

// returnToWriter prepares a call on the writer. It discards the view, which would lack the effects of that call. After
// a miss, the transaction stays on the writer until the entries that may have caused it are applied.
func (v *viewer) returnToWriter() {
	v.leave()
	if v.hasMissed {
		v.hasMissed = false
		v.awaited = v.t.m.LastPending()
	}
}

// leave discards the view of the transaction, if it has one. Any goroutine may call it.
func (v *viewer) leave() {
	if v.mayOwn.Swap(false) {
		v.t.m.views.end(discarded, func(x *view) bool { return x.owner == v.t })
	}
}
