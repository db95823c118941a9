package sqlite

import (
	"errors"
	"fmt"
)

// Errors of the binding itself.
var (
	// ErrClosed is returned if the connection, or the connection of a statement, is closed.
	ErrClosed = errors.New("sqlite connection is closed")
	// errPanicked is returned after a call into SQLite has panicked. The connection cannot be used any more.
	errPanicked = errors.New("the sqlite connection panicked before")
	// errNoMemory reports that C memory is exhausted. Errors of statements have CodeNoMem instead.
	errNoMemory = errors.New("out of memory")
)

// Error is an error of SQLite, or an error of this package with one of SQLite's codes.
type Error struct {
	Code     int    // primary result code, 1..26: one of the Code constants
	Extended int    // extended result code; its low byte is Code
	Message  string // SQLite's message, or the reason of the Decision that denied the statement
	Offset   int    // byte offset of the error in the SQL text passed to Prepare, or -1 if unknown

	// TableFull distinguishes the two meanings of CodeFull. If it is set, the disk is not full: a table has no larger
	// rowid left, or an FTS5 index has no room for another segment. Only connections with a Clock set it, because it
	// requires a watched file.
	TableFull bool

	// Limit is the error of Options.Memory or Options.TempSpace if one of them made the statement fail.
	Limit error
}

// Unwrap returns Limit.
func (e *Error) Unwrap() error { return e.Limit }

// Error returns the message and the extended code.
func (e *Error) Error() string { return fmt.Sprintf("%s (sqlite code %d)", e.Message, e.Extended) }

// newError returns an Error for an extended code.
func newError(extended int, offset int, format string, args ...any) *Error {
	return &Error{Code: extended & 0xff, Extended: extended, Message: fmt.Sprintf(format, args...), Offset: offset}
}

// Primary result codes (https://sqlite.org/rescode.html).
const (
	CodeOK         = 0
	CodeError      = 1
	CodeInternal   = 2
	CodePerm       = 3
	CodeAbort      = 4
	CodeBusy       = 5
	CodeLocked     = 6
	CodeNoMem      = 7
	CodeReadOnly   = 8
	CodeInterrupt  = 9
	CodeIOErr      = 10
	CodeCorrupt    = 11
	CodeNotFound   = 12
	CodeFull       = 13
	CodeCantOpen   = 14
	CodeProtocol   = 15
	CodeSchema     = 17
	CodeTooBig     = 18
	CodeConstraint = 19
	CodeMismatch   = 20
	CodeMisuse     = 21
	CodeNoLFS      = 22
	CodeAuth       = 23
	CodeFormat     = 24
	CodeRange      = 25
	CodeNotADB     = 26
)

// Extended result codes that callers of this package check.
const (
	CodeErrorMissingCollation = CodeError | 1<<8      // 257: no such collation sequence
	CodeCorruptVTable         = CodeCorrupt | 1<<8    // 267: a virtual table is inconsistent with its content
	CodeCorruptSequence       = CodeCorrupt | 2<<8    // 523: the schema has AUTOINCREMENT, but no table sqlite_sequence
	CodeAbortRollback         = CodeAbort | 2<<8      // 516: the transaction was rolled back while a statement was running
	CodeConstraintCommitHook  = CodeConstraint | 2<<8 // 531: the function of SetCommitGuard rejected the commit
)

// codeIOErrNoMem is SQLITE_IOERR_NOMEM: a file operation needed memory.
const codeIOErrNoMem = CodeIOErr | 12<<8

// ErrorClass is the cause of an error.
type ErrorClass uint8

const (
	// Deterministic errors are caused by the statement and the rows. They are the same on every replica.
	Deterministic ErrorClass = iota + 1
	// Environment errors are caused by the machine, or their cause is not certain. The node stores no result and stops
	// applying entries.
	Environment
)

// String returns the name of the class.
func (c ErrorClass) String() string {
	switch c {
	case Deterministic:
		return "deterministic"
	case Environment:
		return "environment"
	}
	return fmt.Sprintf("ErrorClass(%d)", uint8(c))
}

// deterministicCodes contains the extended codes that depend only on the statement and the rows. Class adds all codes
// of constraints except one.
var deterministicCodes = map[int]bool{
	CodeError:                 true,
	CodeErrorMissingCollation: true, // COLLATE with an unknown name
	CodeAbort:                 true,
	CodeTooBig:                true,
	CodeMismatch:              true,
	CodeAuth:                  true,
	CodeRange:                 true,
	CodeCorruptVTable:         true, // statements can cause it: FTS5 with external content
	CodeCorruptSequence:       true, // depends only on the schema
}

// Class returns the class of an extended result code. Codes that are not known to be deterministic are Environment:
//
//   - CodeFull, except for errors with Error.TableFull.
//   - CodeLocked, because no cursor remains open on a writer, so that no statement of a client can cause it.
//   - CodeConstraintCommitHook, because a transaction ended unexpectedly.
func Class(extended int) ErrorClass {
	if extended&0xff == CodeConstraint && extended != CodeConstraintCommitHook || deterministicCodes[extended] {
		return Deterministic
	}
	return Environment
}
