package store

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/txn"
	"github.com/rsqld/rsqld/db/internal/node/fault"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// A transaction runs on entries that a lost leader would take with it, and a leader that is cut off does not know it. The commit
// detects both. Everything else on which a program can act is confirmed before the client receives it: reads before the first
// write, errors, writes that changed no row, and ROLLBACK.

// disclose waits until the client may receive the result of a statement. provisional reports whether the client accepts results
// that only the end of the transaction confirms. After an error the transaction has ended, unless a read was cancelled.
func (t *Tx) disclose(ctx context.Context, r txn.StepResult, provisional bool) *fault.Error {
	t.hasChanged = t.hasChanged || r.RowsAffected > 0
	switch {
	case r.MovedSavepoint:
		return nil
	case provisional && t.hasChanged && (!r.Wrote || r.RowsAffected > 0):
		t.hasDisclosed = true
		return nil
	case r.Wrote:
		return t.end(t.confirm(ctx))
	}
	failed := t.confirmLeader(ctx)
	if failed == nil && !t.body.IsCommitted() {
		failed = t.confirm(ctx)
	}
	if failed != nil && failed.Class == sqlpb.Class_CLASS_CANCELLED {
		return failed
	}
	return t.end(failed)
}

// confirmError returns the error of a statement after it has confirmed the rows that caused it. If that fails, it ends the
// transaction and returns the reason.
func (t *Tx) confirmError(ctx context.Context, failed *fault.Error) *fault.Error {
	if failed.Retry != sqlpb.Retry_RETRY_NEVER || failed.Class == sqlpb.Class_CLASS_CANCELLED {
		return failed // it tells nothing about the rows
	}
	if unconfirmed := t.end(t.confirm(ctx)); unconfirmed != nil {
		return unconfirmed
	}
	return failed
}

// Rollback ends the transaction. It returns an error if provisional results cannot be confirmed.
func (t *Tx) Rollback(ctx context.Context, why error) *fault.Error {
	failed := t.validate(ctx)
	t.Abort(why)
	if failed != nil {
		return UnconfirmedError(failed)
	}
	if !t.hasDisclosed {
		return nil
	}
	if failed := t.confirm(ctx); failed != nil {
		return UnconfirmedError(failed)
	}
	return nil
}

// validate ensures that all results so far come from one state, unless the client knows that they are void. That is not
// possible after the transaction has ended.
func (t *Tx) validate(ctx context.Context) *fault.Error {
	if t.body.IsValidated() || t.isVoid {
		return nil
	}
	defer t.work()()
	if t.body.Err() == nil {
		if failed := t.enter(ctx); failed != nil {
			return failed
		}
	}
	if err := t.body.Validate(ctx); err != nil {
		return statementError(err)
	}
	return nil
}

// UnconfirmedError returns the error of a ROLLBACK that could not confirm provisional results.
func UnconfirmedError(why *fault.Error) *fault.Error {
	e := *why
	e.Retry, e.Unchanged = sqlpb.Retry_RETRY_TRANSACTION, false
	e.Message += "; the transaction was rolled back, but its results may be wrong: repeat it before you act on them"
	return &e
}

// confirm waits until all results so far are known to be those of committed and current rows.
func (t *Tx) confirm(ctx context.Context) *fault.Error {
	if failed := t.confirmLeader(ctx); failed != nil {
		return failed
	}
	ctx, cancel := t.store.cluster.Bounded(ctx)
	defer cancel()
	t.store.replica.Hurry()
	switch err := t.body.AwaitEntries(ctx); {
	case errors.Is(err, txn.ErrOvertaken):
		return RolledBackError(fmt.Errorf("%w: %w", model.ErrTransactionOver, err))
	case err != nil:
		return fault.Ended(ctx)
	}
	t.hasDisclosed = false
	return nil
}

// confirmLeader ensures that this node was the leader at some time after the transaction began. Then the transaction sees all
// writes that were acknowledged before.
func (t *Tx) confirmLeader(ctx context.Context) *fault.Error {
	if t.isCurrent {
		return nil
	}
	st := t.store
	if !st.confirmations.covers(t.number) {
		begun := st.confirmations.begun.Load()
		if failed := st.cluster.CatchUp(ctx); failed != nil {
			return failed
		}
		st.confirmations.add(begun)
	}
	if !st.leads(t.term) {
		return st.cluster.NotLeader()
	}
	t.isCurrent = true
	return nil
}

// confirmations records for which transactions a quorum has confirmed the leader. A round confirms all that began before it, and so
// does an entry that is applied. Transactions that wait for the lock therefore rarely need a round of their own.
type confirmations struct {
	// begun is the number of the newest transaction, and confirmed that of the newest one that is confirmed.
	begun, confirmed atomic.Uint64
}

// add records a confirmation that was requested when begun had a value.
func (c *confirmations) add(begun uint64) {
	for known := c.confirmed.Load(); known < begun && !c.confirmed.CompareAndSwap(known, begun); {
		known = c.confirmed.Load()
	}
}

func (c *confirmations) covers(number uint64) bool { return number <= c.confirmed.Load() }

var errWaited = errors.New("it has waited too long")

// end ends the transaction if failed is not nil, and returns failed as an error of the whole transaction.
func (t *Tx) end(failed *fault.Error) *fault.Error {
	switch {
	case failed == nil:
		return nil
	case failed.Class == sqlpb.Class_CLASS_CANCELLED:
		t.Kill(context.Canceled)
	case failed.Class == sqlpb.Class_CLASS_BUSY:
		t.Kill(errWaited)
	default:
		t.Kill(errDeposed)
	}
	return failed.WholeTransaction()
}
