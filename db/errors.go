package db

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/rsqld/rsqld/db/command/commandpb"
	"github.com/rsqld/rsqld/db/engine"
	"github.com/rsqld/rsqld/db/memory"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/raft/replica"
	"github.com/rsqld/rsqld/transport"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// Error is the error of a request. Class and Retry determine what the client can do. Message is in lower case and
// contains the invalid value.
type Error struct {
	Class          sqlpb.Class
	Retry          sqlpb.Retry
	Code, Extended int32 // result codes of SQLite, or 0
	Message        string
	Offset         int32  // byte offset into SQL, or -1
	SQL            string // the failed statement if the text contained several
	statement      uint32 // index of the statement in the request
	// noSpace reports that too few voters had space for the changes, so that nothing was proposed.
	noSpace bool
	// unchanged reports that the failed statement changed nothing. Error adds this to the message.
	unchanged bool
	// applied reports that the statement was executed although it returned an error.
	applied bool
	// index is the index of the log entry that has this error. It is 0 if the error concerns only the current attempt
	// and does not show the result of an earlier one.
	index raft.Index
	// unprepared reports that SQLite could not prepare the statement, so that nothing was proposed.
	unprepared bool
	// repeatable reports that the outcome is unknown and that the same write, with the same session and number, may be
	// sent again. It is executed once.
	repeatable bool
	// abandoned reports that the write was not executed and never will be.
	abandoned bool
}

func (e *Error) Error() string {
	if e.unchanged {
		return e.Message + "; nothing was changed"
	}
	return e.Message
}

// notExecuted reports whether the request may be repeated because no part of it was executed.
func (e *Error) notExecuted() bool {
	return (e.Class == sqlpb.Class_CLASS_NO_QUORUM || e.Class == sqlpb.Class_CLASS_DISK_FULL) && e.Retry == sqlpb.Retry_RETRY_SAME
}

// after adapts the error of a statement that follows others in its request. writes is the number of those that were
// writes. The request must not be sent again, and the message contains which statements were executed.
func (e *Error) after(statements, writes int) *Error {
	if statements == 0 {
		return e
	}
	if e.Retry == sqlpb.Retry_RETRY_SAME {
		e.Retry = sqlpb.Retry_RETRY_NEVER
	}
	if writes == 0 || e.Class == sqlpb.Class_CLASS_SQL || e.Class == sqlpb.Class_CLASS_PROTOCOL {
		return e
	}
	e.unchanged = false
	if e.applied || e.Class == sqlpb.Class_CLASS_OUTCOME_UNKNOWN {
		e.Message = fmt.Sprintf("%s (%s before it was executed)", e.Message, counted(statements))
	} else {
		e.Message = fmt.Sprintf("%s (%s before it was executed; it and the following ones were not)", e.Message, counted(statements))
	}
	return e
}

func counted(statements int) string {
	if statements == 1 {
		return "the statement"
	}
	return fmt.Sprintf("each of the %d statements", statements)
}

// Limits of the texts in an error, in bytes. They keep an error within the maximum size of a frame.
const (
	maxErrorMessage = 16 << 10
	maxErrorSQL     = 64 << 10
)

// failure returns the frame for an error. The request 0 means the whole session.
func failure(request uint64, e *Error) *sqlpb.ServerFrame {
	return &sqlpb.ServerFrame{Frame: &sqlpb.ServerFrame_Error{Error: &sqlpb.Error{
		Id: request, Class: e.Class, Retry: e.Retry, Code: e.Code, ExtendedCode: e.Extended, Message: wireText(e.Error(), maxErrorMessage),
		Offset: e.offset(), Sql: wireText(e.SQL, maxErrorSQL), Statement: e.statement, Index: uint64(e.index),
		Applied: e.applied,
	}}}
}

// wireText returns at most limit bytes of text as valid UTF-8. Messages of SQLite may contain values with invalid
// bytes.
func wireText(text string, limit int) string {
	if len(text) > limit {
		text = text[:limit]
	}
	return strings.ToValidUTF8(text, "")
}

// offset returns the position of the error in SQL, or -1 if it is unknown. Only errors of class SQL have one.
func (e *Error) offset() int32 {
	if e.Class != sqlpb.Class_CLASS_SQL {
		return -1
	}
	return e.Offset
}

func protocolError(format string, args ...any) *Error {
	return &Error{Class: sqlpb.Class_CLASS_PROTOCOL, Message: fmt.Sprintf(format, args...)}
}

// panicked returns the error for a request that ended with a panic.
func panicked() *Error {
	return protocolError("the node failed while it served the session, and its log contains the reason; whether the request was executed is unknown")
}

func denied(format string, args ...any) *Error {
	return &Error{Class: sqlpb.Class_CLASS_DENIED, Message: fmt.Sprintf(format, args...)}
}

func tooLarge(format string, args ...any) *Error {
	return &Error{Class: sqlpb.Class_CLASS_TOO_LARGE, Message: fmt.Sprintf(format, args...)}
}

// readOnly returns the error of a write that the session, the request or the transaction does not permit.
func readOnly(format string, args ...any) *Error {
	e := denied("attempt to write a readonly database: "+format, args...)
	e.Code, e.Extended = codeReadOnly, codeReadOnly
	return e
}

// busy returns an error for a request that changed nothing because another operation blocks it.
func busy(why string) *Error {
	return &Error{Class: sqlpb.Class_CLASS_BUSY, Retry: sqlpb.Retry_RETRY_SAME, Code: codeBusy, Extended: codeBusy,
		Message: "database is locked: " + why, unchanged: true}
}

// busyTransaction returns an error for a transaction that was rolled back because of other sessions.
func busyTransaction(why string) *Error {
	e := busy(why)
	e.Retry, e.Extended, e.unchanged = sqlpb.Retry_RETRY_TRANSACTION, codeBusySnapshot, false
	return e
}

func shuttingDown() *Error {
	return &Error{Class: sqlpb.Class_CLASS_SHUTTING_DOWN, Retry: sqlpb.Retry_RETRY_SAME,
		Message: "this node is shutting down; connect to another"}
}

func outcomeUnknown(err error) *Error {
	return &Error{Class: sqlpb.Class_CLASS_OUTCOME_UNKNOWN,
		Message: fmt.Sprintf("the outcome of the write is unknown: %v; read before writing it again", err)}
}

// executed returns the error for a write that is committed at index, and whose answer cannot be delivered because of why.
func executed(index raft.Index, why *Error) *Error {
	return &Error{Class: sqlpb.Class_CLASS_TOO_LARGE, applied: true, index: index,
		Message: fmt.Sprintf("the write was executed at index %d, but its rows cannot be delivered: %s; do not repeat it", index, why.Message)}
}

// ended returns the error for a request that ctx ended before it changed anything.
func ended(ctx context.Context) *Error {
	e := interrupted("cancelled by the client")
	e.unchanged = true
	switch cause := context.Cause(ctx); {
	case errors.Is(cause, errClosing), errors.Is(cause, transport.ErrClosed): // the latter if the endpoint closed first
		return shuttingDown()
	case errors.Is(cause, engine.ErrReaderTimeout):
		e.Message = interruptedText + cause.Error()
	case errors.Is(cause, context.DeadlineExceeded):
		e.Message = interruptedText + "the deadline passed before the request was complete"
	}
	return e
}

const interruptedText = "interrupted: "

// interrupted returns the error of a request that was ended early.
func interrupted(why string) *Error {
	return &Error{Class: sqlpb.Class_CLASS_CANCELLED, Code: codeInterrupt, Extended: codeInterrupt, Offset: -1, Message: interruptedText + why}
}

// refusals are errors of invalid proposals, which were certainly not made.
var refusals = []error{
	raft.ErrUnsupportedChange, raft.ErrMember, raft.ErrReused, raft.ErrTooManyMembers, raft.ErrNotMember, raft.ErrNotLearner,
	raft.ErrNotVoter, raft.ErrLastVoter,
}

// proposalError converts the error of a proposal that was not applied. ctx is the context of the proposal.
func (n *Node) proposalError(ctx context.Context, err error) *Error {
	is := func(target error) bool { return errors.Is(err, target) }
	switch {
	case is(replica.ErrOutcomeUnknown):
		for _, why := range []error{errNoQuorum, errDiskFull} {
			if is(why) {
				err = why
			}
		}
		return outcomeUnknown(err)
	case is(errNoQuorum), is(errDiskFull):
		return n.noQuorum()
	case ctx.Err() != nil:
		return ended(ctx)
	case is(raft.ErrBusy):
		return busy("too many writes are waiting for the log")
	case is(replica.ErrNoRoom):
		return n.diskFull(err.Error())
	case is(raft.ErrNotCaughtUp):
		return busy(err.Error())
	case is(raft.ErrNotLeader), is(raft.ErrTermChanged), is(raft.ErrTransferring), is(replica.ErrDropped):
		return n.noQuorum()
	case is(replica.ErrClosed):
		return shuttingDown()
	case is(replica.ErrTooLarge):
		return tooLarge("%v", err)
	case slices.ContainsFunc(refusals, is):
		return protocolError("%v", err)
	}
	return outcomeUnknown(err)
}

// sessionRefusals are errors of writes that were not executed because of the state of their session. A write that was
// sent only once may be sent again in a new session.
var sessionRefusals = []error{engine.ErrSessionExpired, engine.ErrSessionAhead, engine.ErrSessionOrder, engine.ErrNumberUsed}

// sqlError converts an error of the engine. These errors are deterministic: errors of SQLite with code and position,
// policy errors, and limits that an entry exceeded.
func sqlError(err error) *Error {
	e := &Error{Class: sqlpb.Class_CLASS_SQL, Code: codeError, Extended: codeError, Message: err.Error(), Offset: -1, abandoned: engine.Abandoned(err)}
	var (
		fromSQLite *sqlite.Error
		policy     *engine.PolicyError
		limit      *engine.LimitError
		argument   *engine.ArgumentError
		recalled   *engine.RecalledError
	)
	switch {
	case errors.Is(err, memory.ErrExhausted):
		return busy(err.Error())
	case errors.As(err, &recalled):
		return recalledError(recalled)
	case errors.Is(err, engine.ErrResultGone):
		return outcomeUnknown(err)
	case slices.ContainsFunc(sessionRefusals, func(refusal error) bool { return errors.Is(err, refusal) }):
		return &Error{Class: sqlpb.Class_CLASS_SESSION, Retry: sqlpb.Retry_RETRY_SAME, Offset: -1, Message: err.Error(), unchanged: true}
	case engine.Full(err):
		e.Class, e.Code, e.Extended, e.Message = sqlpb.Class_CLASS_DISK_FULL, codeFull, codeFull, fullText+e.Message
	case errors.As(err, &fromSQLite):
		e.Code, e.Extended, e.Offset = int32(fromSQLite.Code), int32(fromSQLite.Extended), int32(fromSQLite.Offset)
		if e.Message = fromSQLite.Message; fromSQLite.Code == codeFull { // a table is full
			e.Message = fullText + e.Message
		}
	case errors.As(err, &policy):
		e.Class, e.Code, e.Extended = sqlpb.Class_CLASS_DENIED, codeAuth, codeAuth
	case errors.As(err, &limit):
		e.Class, e.Code, e.Extended, e.Message = sqlpb.Class_CLASS_TOO_LARGE, codeTooBig, codeTooBig, limitText(err)
	case errors.Is(err, engine.ErrReaderTimeout), errors.Is(err, engine.ErrTrialTimeout):
		return interrupted(err.Error())
	case errors.As(err, &argument):
		e.Code, e.Extended = codeRange, codeRange
	case errors.Is(err, engine.ErrSwitched):
		return busy(err.Error())
	case errors.Is(err, engine.ErrClosed):
		return shuttingDown()
	case errors.Is(err, engine.ErrQuarantined):
		return quarantinedError(err)
	}
	return e
}

// recalledError returns the stored error of a repeated write.
func recalledError(r *engine.RecalledError) *Error {
	e := &Error{Class: sqlpb.Class_CLASS_SQL, Message: r.Message, Offset: -1, abandoned: engine.Abandoned(r)} // entryError sets the codes
	switch r.Kind {
	case commandpb.StoredError_KIND_POLICY:
		e.Class = sqlpb.Class_CLASS_DENIED
	case commandpb.StoredError_KIND_LIMIT:
		e.Class, e.Message = sqlpb.Class_CLASS_TOO_LARGE, limitText(r)
	}
	return e
}

// sqliteLimits contains the messages of SQLite for the limits that it has too.
var sqliteLimits = map[string]string{"sql.max_value_bytes": "string or blob too big", "sql.max_statement_bytes": "statement too long"}

// limitText returns the message of an engine.LimitError. It begins with SQLite's text if SQLite has the same limit.
func limitText(err error) string {
	if text, has := sqliteLimits[engine.ExceededLimit(err)]; has {
		return text + strings.TrimPrefix(err.Error(), "too_large")
	}
	return err.Error()
}

// Result codes of SQLite for errors that rsqld itself detects (sqlite.org/rescode.html).
const (
	codeError        = 1
	codeBusy         = 5
	codeBusySnapshot = 517
	codeReadOnly     = 8
	codeInterrupt    = 9
	codeFull         = 13
	codeTooBig       = 18
	codeAuth         = 23
	codeRange        = 25
	codeForeignKey   = 787
)

// fullText begins the message of an error with codeFull.
const fullText = "database or disk is full: "

// entryError returns the error of an entry that was rolled back.
func entryError(r *engine.Result) *Error {
	e := sqlError(r.Err)
	if r.Code != 0 {
		e.Code, e.Extended = int32(r.Code), int32(r.Extended)
	}
	e.statement, e.SQL = uint32(r.Statement), r.SQL
	if e.Class != sqlpb.Class_CLASS_SESSION && e.Class != sqlpb.Class_CLASS_OUTCOME_UNKNOWN {
		e.index = r.Index
	}
	return e
}

// succeeded returns the result of a proposal, or an error if the proposal failed or its entry was rolled back.
func succeeded(result *engine.Result, failed *Error) (*engine.Result, *Error) {
	if failed == nil && result.Err != nil {
		return nil, entryError(result)
	}
	return result, failed
}
