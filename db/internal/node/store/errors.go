package store

import (
	"context"
	"errors"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/read"
	"github.com/rsqld/rsqld/db/internal/engine/txn"
	"github.com/rsqld/rsqld/db/internal/node/fault"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// commitError returns the error of a transaction whose entry was rolled back.
func commitError(r *model.Result) *fault.Error {
	e := fault.FromEntry(r)
	if errors.Is(r.Err, model.ErrStepDiffers) {
		e = fault.BusyTransaction(sqlpb.RollbackReason_ROLLBACK_REASON_CONFLICT, e.Message)
		e.Index = r.Index
	}
	return e.WholeTransaction()
}

// RolledBackError returns the error of a transaction that was rolled back.
func RolledBackError(err error) *fault.Error {
	again := &fault.Error{Retry: sqlpb.Retry_RETRY_TRANSACTION, Offset: -1, Message: err.Error()}
	switch {
	case errors.Is(err, errDeposed), errors.Is(err, raft.ErrTermChanged), errors.Is(err, txn.ErrOvertaken):
		// No other client has caused this, so it is no conflict, and the driver may repeat the transaction.
		again.Class = sqlpb.Class_CLASS_NO_QUORUM
	case fault.IsShutdown(err):
		again.Class = sqlpb.Class_CLASS_SHUTTING_DOWN
	case errors.Is(err, txn.ErrConflict):
		return fault.BusyTransaction(sqlpb.RollbackReason_ROLLBACK_REASON_CONFLICT, err.Error())
	case errors.Is(err, errIdle), errors.Is(err, errLong), errors.Is(err, errRevocation), errors.Is(err, read.ErrPinTimeout),
		errors.Is(err, errOverlap), errors.Is(err, errWaited), errors.Is(err, model.ErrSwitched):
		return fault.BusyTransaction(sqlpb.RollbackReason_ROLLBACK_REASON_PREEMPTED, err.Error())
	case errors.Is(err, context.Canceled), errors.Is(err, context.DeadlineExceeded), errors.Is(err, ErrCancelled):
		return fault.Interrupted(err.Error())
	default: // an error of a statement, which would fail again
		return fault.FromEngine(err)
	}
	return again
}

// AfterRollbackError returns the error of a request after the transaction was rolled back. The statement that caused the
// rollback has returned the message of SQLite alone.
func AfterRollbackError(err error) *fault.Error {
	e := RolledBackError(err)
	if e.Class == sqlpb.Class_CLASS_SQL {
		e.Message += "; " + model.ErrTransactionOver.Error()
	}
	return e
}
