package fault

import (
	"errors"
	"fmt"
	"strings"

	"github.com/rsqld/rsqld/raft"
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
	Statement      uint32 // index of the statement in the request
	// NoSpace reports that too few voters had space for the changes, so that nothing was proposed.
	NoSpace bool
	// Unchanged reports that the failed statement changed nothing. Error adds this to the message.
	Unchanged bool
	// Applied reports that the statement was executed although it returned an error.
	Applied bool
	// Index is the index of the log entry that has this error. It is 0 if the error concerns only the current attempt
	// and does not show the result of an earlier one. For an error within a transaction, it includes the entries that the
	// transaction has seen.
	Index raft.Index
	// Seen is an index up to which the error may show entries, although none of them has it. See Session.ErrorFrame.
	Seen raft.Index
	// Term is the current term, if the request was refused because it was meant for another one.
	Term raft.Term
	// Rollback is set by BusyTransaction.
	Rollback sqlpb.RollbackReason
	// Unprepared reports that SQLite could not prepare the statement, so that nothing was proposed.
	Unprepared bool
	// Repeatable reports that the outcome is unknown and that the same write, with the same session and number, may be
	// sent again. It is executed once.
	Repeatable bool
	// Abandoned reports that the write was not executed and never will be.
	Abandoned bool
}

func (e *Error) Error() string {
	if e.Unchanged {
		return e.Message + "; nothing was changed"
	}
	return e.Message
}

// NotExecuted reports whether the request may be repeated because no part of it was executed.
func (e *Error) NotExecuted() bool {
	return (e.Class == sqlpb.Class_CLASS_NO_QUORUM || e.Class == sqlpb.Class_CLASS_DISK_FULL) && e.Retry == sqlpb.Retry_RETRY_SAME
}

// After adapts the error of a statement that follows others in its request. writes is the number of those that were
// writes. The request must not be sent again, and the message contains which statements were executed.
func (e *Error) After(statements, writes int) *Error {
	if statements == 0 {
		return e
	}
	if e.Retry == sqlpb.Retry_RETRY_SAME {
		e.Retry = sqlpb.Retry_RETRY_NEVER
	}
	if writes == 0 || e.Class == sqlpb.Class_CLASS_SQL || e.Class == sqlpb.Class_CLASS_PROTOCOL {
		return e
	}
	e.Unchanged = false
	if e.Applied || e.Class == sqlpb.Class_CLASS_OUTCOME_UNKNOWN {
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

// AfterRows adapts the error of a request that has sent rows, because the driver must not repeat it.
func (e *Error) AfterRows(meaning string) *Error {
	if e.Retry == sqlpb.Retry_RETRY_SAME {
		e.Retry, e.Unchanged = sqlpb.Retry_RETRY_NEVER, false
		e.Message += ": " + meaning
	}
	return e
}

// WholeTransaction converts an error of a commit to one of the whole transaction: the client must repeat all of it and
// not only the commit.
func (e *Error) WholeTransaction() *Error {
	if e.Class == sqlpb.Class_CLASS_OUTCOME_UNKNOWN {
		return e
	}
	e.Unchanged = false
	switch {
	case e.Class == sqlpb.Class_CLASS_DISK_FULL:
		e.Retry = sqlpb.Retry_RETRY_NEVER // until disk space is freed
	case e.Retry == sqlpb.Retry_RETRY_SAME || e.Class == sqlpb.Class_CLASS_BUSY:
		e.Retry = sqlpb.Retry_RETRY_TRANSACTION
	}
	if e.Class != sqlpb.Class_CLASS_SQL { // whose message is that of SQLite
		const text = "; the transaction was not committed"
		e.Message = strings.TrimSuffix(e.Message, text) + text
	}
	return e
}

// Final returns the error of a request with several attempts, of which e is the error of the last one. unknown is
// the error of an attempt whose outcome is unknown, or nil. The result is e if e determines the outcome.
func (e *Error) Final(unknown *Error) *Error {
	if unknown == nil {
		return e
	}
	switch {
	case e.Retry == sqlpb.Retry_RETRY_TRANSACTION: // it was not committed and never will be
		return e
	case e.Index != 0: // the result of the log entry
		return e
	case e.Class == sqlpb.Class_CLASS_SESSION: // the stored result has expired
		unknown.Retry = sqlpb.Retry_RETRY_NEVER
	}
	return unknown
}

// AtStatement adds the statement that caused an error to the error.
func AtStatement(statement int, sql string, err *Error) *Error {
	err.Statement = uint32(statement)
	if err.SQL == "" {
		err.SQL = sql
	}
	return err
}

// ErrClosing is the cause of all contexts that end because the node closes.
var ErrClosing = errors.New("the node is closing")

// ErrUsage is wrapped by errors that an invalid configuration or argument causes.
var ErrUsage = errors.New("usage")
