package fault

import (
	"context"
	"errors"
	"fmt"

	"github.com/rsqld/rsqld/db/internal/engine"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/share"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/transport"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// Result codes of SQLite for errors that rsqld itself detects (sqlite.org/rescode.html).
const (
	codeError        = 1
	codePerm         = 3
	codeBusy         = 5
	codeBusySnapshot = 517
	codeReadOnly     = 8
	codeInterrupt    = 9
	CodeFull         = 13
	codeTooBig       = 18
	codeConstraint   = 19
	codeAuth         = 23
	codeRange        = 25
	CodeForeignKey   = 787
	codeUnique       = 2067
)

// FullText begins the message of an error with CodeFull.
const FullText = "database or disk is full: "

// BusyText begins the message of Busy.
const BusyText = "database is locked: "

// Protocol returns the error of an invalid request, which would fail again.
func Protocol(format string, args ...any) *Error {
	return &Error{Class: sqlpb.Class_CLASS_PROTOCOL, Message: fmt.Sprintf(format, args...)}
}

// Panicked returns the error for a request that ended with a panic.
func Panicked() *Error {
	return Protocol("the node failed while it served the session, and its log contains the reason; whether the request was executed is unknown")
}

// Denied returns the error of a request for which the user has no right.
func Denied(format string, args ...any) *Error {
	return &Error{Class: sqlpb.Class_CLASS_DENIED, Message: fmt.Sprintf(format, args...)}
}

// Forbidden is Denied for a login whose credential is valid.
func Forbidden(format string, args ...any) *Error {
	e := Denied(format, args...)
	e.Code, e.Extended = codePerm, codePerm
	return e
}

// NoDatabase returns the error of a request that changed nothing because its database does not exist or was dropped.
func NoDatabase(format string, args ...any) *Error {
	return &Error{Class: sqlpb.Class_CLASS_NO_DATABASE, Message: fmt.Sprintf(format, args...)}
}

// Exists returns the error of a request that would create something whose name is in use.
func Exists(format string, args ...any) *Error {
	return &Error{Class: sqlpb.Class_CLASS_SQL, Code: codeConstraint, Extended: codeUnique, Offset: -1, Message: fmt.Sprintf(format, args...)}
}

// TooLarge returns the error of a request that exceeds a limit.
func TooLarge(format string, args ...any) *Error {
	return &Error{Class: sqlpb.Class_CLASS_TOO_LARGE, Message: fmt.Sprintf(format, args...)}
}

// ReadOnly returns the error of a write that the session, the request or the transaction does not permit.
func ReadOnly(format string, args ...any) *Error {
	e := Denied("attempt to write a readonly database: "+format, args...)
	e.Code, e.Extended = codeReadOnly, codeReadOnly
	return e
}

// Busy returns an error for a request that changed nothing because another operation blocks it.
func Busy(why string) *Error {
	return &Error{Class: sqlpb.Class_CLASS_BUSY, Retry: sqlpb.Retry_RETRY_SAME, Code: codeBusy, Extended: codeBusy,
		Message: BusyText + why, Unchanged: true}
}

// BusyTransaction returns an error for a transaction that was rolled back because of other sessions.
func BusyTransaction(reason sqlpb.RollbackReason, why string) *Error {
	e := Busy(why)
	e.Rollback = reason
	e.Retry, e.Extended, e.Unchanged = sqlpb.Retry_RETRY_TRANSACTION, codeBusySnapshot, false
	return e
}

// ShuttingDown returns the error of a request that was not executed and may be sent to another node.
func ShuttingDown() *Error {
	return &Error{Class: sqlpb.Class_CLASS_SHUTTING_DOWN, Retry: sqlpb.Retry_RETRY_SAME,
		Message: "this node is shutting down; connect to another"}
}

// IsShutdown reports whether the stop of this node has caused an error. The part that closes first decides which error
// that is, and its answer may still reach the client.
func IsShutdown(err error) bool {
	return errors.Is(err, ErrClosing) || errors.Is(err, transport.ErrClosed) || errors.Is(err, model.ErrClosed)
}

// Corrupt returns the error of a database that no retry makes usable.
func Corrupt(why error) *Error {
	return &Error{
		Class: sqlpb.Class_CLASS_SQL, Code: sqlite.CodeCorrupt, Extended: sqlite.CodeCorrupt, Offset: -1,
		Message: why.Error(),
	}
}

// Quarantined is ShuttingDown for a node whose database must not be used. If no node has an intact copy, it is an error of SQL.
func Quarantined(why error) *Error {
	if outage, is := errors.AsType[*engine.OutageError](why); is && outage.Lost {
		return Corrupt(why)
	}
	e := ShuttingDown()
	e.Message = fmt.Sprintf("%v; connect to another node", why)
	return e
}

// NoLeader returns the error of a request that was not executed and may be repeated when there is a leader.
func NoLeader(message string) *Error {
	return &Error{Class: sqlpb.Class_CLASS_NO_QUORUM, Retry: sqlpb.Retry_RETRY_SAME, Message: message}
}

// Stale returns the error of a read for which this node has not applied enough entries.
func Stale(format string, args ...any) *Error {
	return &Error{Class: sqlpb.Class_CLASS_STALE, Retry: sqlpb.Retry_RETRY_SAME, Message: "stale: " + fmt.Sprintf(format, args...)}
}

// TransactionState returns SQLite's error for a request that is invalid in the current state of the transaction.
func TransactionState(message string) *Error {
	return &Error{Class: sqlpb.Class_CLASS_SQL, Code: codeError, Extended: codeError, Offset: -1, Message: message}
}

// OutcomeUnknown returns the error of a write that may have been executed, or may still be.
func OutcomeUnknown(err error) *Error {
	return &Error{Class: sqlpb.Class_CLASS_OUTCOME_UNKNOWN,
		Message: fmt.Sprintf("the outcome of the write is unknown: %v; it can still take effect later, "+
			"so retry it only if a unique key prevents a duplicate", err)}
}

// Executed returns the error for a write that is committed at index, and whose answer cannot be delivered because of why.
func Executed(index raft.Index, why *Error) *Error {
	return &Error{Class: sqlpb.Class_CLASS_TOO_LARGE, Applied: true, Index: index,
		Message: fmt.Sprintf("the write was executed at index %d, but its rows cannot be delivered: %s; do not repeat it", index, why.Message)}
}

// Ended returns the error for a request that ctx ended before it changed anything.
func Ended(ctx context.Context) *Error {
	e := Interrupted("cancelled by the client")
	e.Unchanged = true
	switch cause := context.Cause(ctx); {
	case IsShutdown(cause):
		return ShuttingDown()
	case errors.Is(cause, model.ErrNoDatabase):
		return NoDatabase("%v", cause)
	case errors.Is(cause, model.ErrReaderTimeout):
		e.Message = interruptedText + cause.Error()
	case errors.Is(cause, context.DeadlineExceeded):
		e.Message = interruptedText + "the deadline passed before the request was complete"
	}
	return e
}

// EndedIn is Ended for work that has returned err. If its time has passed while it waited for a pool, the error names that pool.
func EndedIn(ctx context.Context, err error) *Error {
	if full, is := errors.AsType[*share.Error](err); is && errors.Is(context.Cause(ctx), context.DeadlineExceeded) {
		return Busy(full.Error())
	}
	return Ended(ctx)
}

const interruptedText = "interrupted: "

// Interrupted returns the error of a request that was ended early.
func Interrupted(why string) *Error {
	return &Error{Class: sqlpb.Class_CLASS_CANCELLED, Code: codeInterrupt, Extended: codeInterrupt, Offset: -1, Message: interruptedText + why}
}
