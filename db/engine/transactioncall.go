package engine

import (
	"context"
	"errors"
	"fmt"

	"github.com/rsqld/rsqld/db/sqlite"
)

// writerFunc is the work of one call of a Transaction. It may be called again after it was interrupted.
type writerFunc func(context.Context, *writer) error

// withWriter calls a function with the writer, which contains the pending entries and the earlier statements of the transaction. The
// transaction ends if the function returns a *fatalError, or if ctx ends during a write.
func (t *Transaction) withWriter(ctx context.Context, f writerFunc) error {
	for {
		awaited, err := t.attempt(ctx, f)
		if errors.Is(err, errPreempted) {
			awaited = t.engine.LastPending() // none follows while the caller has the lock
		} else if awaited == nil {
			return err
		}
		if awaited != nil {
			select {
			case <-awaited.done:
			case <-ctx.Done():
			case <-t.done:
			}
		}
	}
}

// attempt calls f once. It returns a pending entry or errPreempted if f had no effect and must be called later.
func (t *Transaction) attempt(ctx context.Context, f writerFunc) (awaited *Pending, err error) {
	e := t.engine
	if err := t.Err(); err != nil {
		return nil, err
	}
	if ctx.Err() != nil {
		return nil, interruptedError(ctx)
	}
	e.applying.Lock()
	defer e.applying.Unlock()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	t.setInterrupt(cancel)
	defer t.setInterrupt(nil)
	returned := false
	defer func() {
		if !returned {
			t.panicked()
		}
	}()
	if awaited, err = e.speculate(ctx, t); err != nil {
		t.markEnded(err)
		err = t.Err()
	} else if awaited == nil {
		err = t.call(ctx, f)
	}
	returned = true
	return awaited, err
}

// setInterrupt sets the function that ends the running call, or nil after the call. The caller must hold e.applying.
func (t *Transaction) setInterrupt(interrupt context.CancelCauseFunc) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.interrupt = interrupt; interrupt == nil {
		t.engine.speculation.running.Store(nil)
		return
	}
	t.engine.speculation.running.Store(t)
	if t.endErr != nil {
		interrupt(t.endErr)
	}
}

// call makes the transaction resident and calls f. Afterwards the transaction has ended, or is as before f, or includes f.
func (t *Transaction) call(ctx context.Context, f writerFunc) error {
	e, w := t.engine, t.engine.writer
	steps, bytes, history, savepoints := t.steps, t.bytes, t.history, t.savepoints
	entered := e.speculation.resident.Swap(t) == t
	err := t.interruptible(ctx, func() error {
		if !entered {
			if err := t.enter(w); err != nil {
				return &fatalError{err}
			}
			entered, history = true, t.history
		}
		return f(ctx, w)
	})
	cause := context.Cause(ctx)
	fatal, isFatal := errors.AsType[*fatalError](err)
	switch {
	case t.Err() != nil:
		e.reservedIDs.release(t) // f may have reserved some after the end
		e.remove(t)
		return t.Err()
	case err != nil && (errors.Is(cause, errPreempted) || cause != nil && !entered):
		t.steps, t.bytes, t.history, t.savepoints = steps, bytes, history, savepoints
		e.dropSpeculation()
		return interruptedError(ctx)
	case isFatal && cause != nil:
		t.markEnded(cause)
		e.remove(t)
		return t.Err()
	case isFatal:
		t.fail(fatal.error, entered)
		return t.Err()
	}
	t.review(w)
	if cause != nil && interrupted(err) {
		return interruptedError(ctx) // before the statement started, or during a read
	}
	return err
}

// enter executes the earlier statements of the transaction on the speculative state.
func (t *Transaction) enter(w *writer) error {
	e := t.engine
	w.left = leftovers{}
	if err := w.openSavepoint(); err != nil {
		return err
	}
	earliest, isSameState := w.state.time, t.base == w.state.chain.Hash
	isOverdue := t.hasBase && !t.keepsLock && t.lockedTime != e.speculation.lockedTime
	if isOverdue {
		earliest = max(earliest, e.speculation.lockedTime)
	}
	t.time = max(t.time, earliest)
	w.setContext(t.time, 0, t.values)
	w.meter.beginEntry(unlimited)
	var err error
	switch {
	case !t.hasBase:
		t.history.origin = e.origin()
	case isSameState && isOverdue:
		err = t.history.repeat(w, earliest)
	case isSameState:
		err = t.replaySteps(w)
	case t.keepsLock:
		err = ErrOvertaken
	case t.history.origin != e.origin():
		err = fmt.Errorf("%w: the schema", ErrConflict)
	case t.hasLostID:
		err = fmt.Errorf("%w: the next id", ErrConflict)
	default:
		err = t.history.repeat(w, earliest)
	}
	if err == nil {
		t.hasBase, t.base, t.basis = true, w.state.chain.Hash, last(e.speculation.entries)
		t.lockedTime = e.speculation.lockedTime
	}
	return err
}

// replaySteps executes the writes of the transaction again.
func (t *Transaction) replaySteps(w *writer) error {
	for _, step := range t.steps {
		if err := w.replay(step); err != nil {
			return err
		}
	}
	return nil
}

// review decides after a call whether the transaction is large, keeps the lock, and needs its history.
func (t *Transaction) review(w *writer) {
	t.isLarge = t.isLarge || t.bytes > maxSmallBytes || w.meter.done.exceeds(w.state.limits.light) || w.left.schema || w.conn.HasTemporary()
	if !t.keepsLock && (t.isLarge || t.history.isLong()) {
		t.keepLock()
	}
	if t.keepsLock {
		t.engine.speculation.lockedTime = t.time
	}
	if t.keepsLock && (t.basis == nil || t.Writes() || t.history.isLong()) { // IsCommitted will not compare reads
		t.history.forget()
	}
}

// fail ends the transaction because of a fatal error. byStatement is false if it has occurred before the new statement.
func (t *Transaction) fail(why error, byStatement bool) {
	e := t.engine
	t.markEnded(why)
	if !deterministic(why) && !errors.Is(why, ErrConflict) && !errors.Is(why, ErrOvertaken) {
		e.noteDamage(e.generation.Load(), why)
		e.abandon() // SQLite's memory may be inconsistent after an error of the environment
		return
	}
	_, fromSQLite := errors.AsType[*sqlite.Error](why)
	t.rolledBack = byStatement && fromSQLite && e.writer.conn.Autocommit()
	e.remove(t)
}

// panicked ends the transaction and closes the connection after a panic in a statement. The caller must hold
// e.applying.
func (t *Transaction) panicked() {
	t.markEnded(errors.New("a statement panicked"))
	if t.engine.writer != nil {
		t.engine.abandon()
	}
}

// interruptedError returns the error of a statement that had no effect because ctx has ended.
func interruptedError(ctx context.Context) error {
	return fmt.Errorf("the statement was interrupted: %w", context.Cause(ctx))
}

// interruptible calls f and interrupts the connection if ctx ends. Unlike an entry, a transaction can fail because of the
// memory limit of this node.
func (t *Transaction) interruptible(ctx context.Context, f func() error) error {
	conn, budget := t.engine.writer.conn, t.engine.config.Memory
	conn.ChargeTo(&budget.Requests)
	defer conn.ChargeTo(&budget.Writer)
	finish := interruptOnDone(ctx, conn.Interrupt)
	err := f()
	finish()
	conn.ClearInterrupt()
	return err
}
