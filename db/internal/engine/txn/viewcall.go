package txn

import (
	"cmp"
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/share"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/db/sqltext"
)

const (
	// viewAfter is the number of statements that a transaction repeats on the writer before it takes a view.
	viewAfter = 8
	// A miss is a statement that is taken back. It costs a rebase, which missCost statements on the view make up for. A
	// transaction with maxDebt stays on the writer.
	missCost, maxDebt = 8, 16
	// Views take no turns to compute and cannot spill, so they do only small work. maxViewSteps and maxViewTime bound
	// one call, and maxViewBytes the changed pages.
	maxViewSteps = 2 * maxRepeated
	maxViewTime  = time.Second
	maxViewBytes = 2 << 20
)

// ErrNeedsLock reports that a call with Request.IsUnlocked had no effect. The caller repeats it with the write lock.
var ErrNeedsLock = errors.New("the statement needs the write lock")

// These errors say why the result of a statement on a view does not count. No client gets an error from a view.
var (
	errOldSnapshot = errors.New("the statement needs a newer snapshot")
	errNeedsWriter = errors.New("the statement needs the writer")
	errUnsuited    = errors.New("the transaction needs the writer from now on")
)

// viewing is what a transaction knows about its use of views.
type viewing struct {
	// awaited is nil, or an entry that the next snapshot must contain.
	//
	// At first it is the last one before the transaction, which its client may know from a follower. A confirmation of
	// the leader then proves that a snapshot contains all earlier writes, even if it follows the snapshot. After a
	// miss, it is the last of the entries that may have caused it.
	awaited *Pending
	// repeated counts the statements that were due for repetition, also those that a shortcut has omitted.
	repeated int
	// debt grows by missCost with each miss, and shrinks by one with each statement that counts.
	debt int
	// hasMissed is set from a miss to the next call on the writer.
	hasMissed bool
	// mayOwn is false if the transaction has no view.
	mayOwn atomic.Bool
	// call is nil unless a statement runs on a view.
	call *viewCall
}

// WantsView reports whether the first statement of a text is likely to succeed with Request.IsUnlocked.
func (t *Transaction) WantsView(text string) bool {
	v := &t.viewing
	if t.keepsLock || v.repeated < t.m.viewAfter || v.debt >= maxDebt || v.hasMissed || !v.awaited.isApplied() {
		return false
	}
	if t.m.current.Load() == t { // the writer has nothing to repeat
		return false
	}
	h := sqltext.ParseHead(text)
	return h.ChangesRows() || h.Verb.Is("select", "savepoint", "release", "rollback")
}

// withView calls f for the first statement of a text on a view. If it returns false, that has had no effect.
func (t *Transaction) withView(ctx context.Context, text string, f writerFunc) bool {
	if !t.WantsView(text) || !t.ensureSummary(ctx) {
		return false
	}
	ok, err := t.attemptView(ctx, f)
	if errors.Is(err, errOldSnapshot) {
		t.viewing.debt += missCost
		ok, err = t.attemptView(ctx, f)
	}
	switch v := &t.viewing; {
	case ok:
		v.debt--
	case errors.Is(err, errUnsuited):
		v.debt = maxDebt
	case err != nil:
		v.debt, v.hasMissed = v.debt+missCost, true
	}
	if t.Err() != nil {
		t.m.reservedIDs.Release(t) // f may have reserved some after the end
		t.leaveView()
		return false
	}
	return ok
}

// ensureSummary reports whether there is a summary. It makes one if the caller has the write lock.
func (t *Transaction) ensureSummary(ctx context.Context) bool {
	if t.m.views.summary.Load() != nil {
		return true
	}
	if t.request.IsUnlocked {
		return false
	}
	awaited, err := t.onSpeculation(ctx, func(_ context.Context, h *Hold) error {
		t.m.latest.Store(t)
		if !h.summarize(nil) {
			t.viewing.debt = maxDebt
		}
		if t.Err() != nil {
			h.remove(t)
		}
		return nil
	})
	return awaited == nil && err == nil // otherwise withWriter waits, or returns the same error
}

// returnToWriter precedes each call on the writer.
func (t *Transaction) returnToWriter() {
	t.leaveView()
	if v := &t.viewing; v.hasMissed {
		v.hasMissed, v.awaited = false, t.m.LastPending()
	}
}

// leaveView discards the view of the transaction, if it has one. Any goroutine may call it.
func (t *Transaction) leaveView() {
	if t.viewing.mayOwn.Swap(false) {
		t.m.views.end(discarded, func(v *view) bool { return v.owner == t })
	}
}

// attemptView calls f at most once. It returns neither true nor an error if there is no view.
func (t *Transaction) attemptView(ctx context.Context, f writerFunc) (ok bool, err error) {
	s, config := t.m.views.summary.Load(), &t.m.config
	if s == nil || t.hasBase && t.readSet.origin != s.origin || cmp.Or(t.Err(), ctx.Err(), config.Refusal()) != nil {
		return false, nil
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	v, isNew := t.m.views.acquire(t, share.UserOf(ctx), cancel)
	if v == nil {
		return false, nil
	}
	t.viewing.mayOwn.Store(true)
	t.viewing.call = &viewCall{summary: s}
	config.Reads.Limits().BeginWrite()
	defer config.Reads.Limits().EndWrite()
	then, returned := closed, false
	defer func() {
		if !returned {
			t.markEnded(errPanicked)
		}
		t.viewing.call = nil
		t.m.views.release(v, then)
	}()
	err = t.callView(ctx, v, isNew, f)
	then, returned = fateAfter(err), true
	return err == nil, err
}

// fateAfter closes a view after an error of the environment, which may leave SQLite's memory inconsistent.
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

// callView brings a view up to date if it is new, and calls f within the limits of views.
func (t *Transaction) callView(ctx context.Context, v *view, isNew bool, f writerFunc) (err error) {
	if v.w == nil {
		v.w, err = t.m.config.OpenView()
		if err != nil {
			return err
		}
	}
	w, steps, began := v.w, v.w.AllSteps(), time.Now()
	isSmall := func() bool { return w.AllSteps()-steps < maxViewSteps && time.Since(began) < maxViewTime }
	w.SetPace(isSmall)
	defer w.SetPace(nil)
	defer w.Conn.ClearInterrupt()
	defer model.InterruptOnDone(ctx, w.Conn.Interrupt)()
	if isNew {
		err = t.rebase(v)
	}
	if err == nil {
		err = t.runOnView(ctx, w, f)
	}
	if err != nil && !isSmall() || model.SQLiteCode(err) == sqlite.CodeNoMem {
		return errUnsuited
	}
	return err
}

// rebase validates the statements so far on the newest snapshot. A conflict is not final, because the statements may
// have seen pending entries.
func (t *Transaction) rebase(v *view) error {
	w, before := v.w, t.m.config.State()
	applied, schemaVersion, err := w.BeginPrivate(v.source.log)
	if err != nil {
		return model.OfEnvironment(err)
	}
	// Clients get the published index with their results, so it must include the snapshot.
	state := t.m.config.State()
	if applied < before.Base.Applied.Index || applied > state.Base.Applied.Index {
		return errOldSnapshot
	}
	if !t.hasBase {
		t.setOrigin(v.source.origin, w)
	}
	if t.readSet.origin != v.source.origin || t.readSet.origin.schemaVersion != schemaVersion {
		return errUnsuited
	}
	t.time = max(t.time, state.Time)
	if err := w.BeginSteps(t.time, t.values); err != nil {
		return err
	}
	w.LimitSteps()
	if err := t.validate(w, state.Time); err != nil {
		return err
	}
	t.hasBase, t.base, t.basis, t.isUnvalidated = true, noBase, nil, false
	t.newest = model.SessionValuesOf(w.Conn)
	return nil
}
