package model

import (
	"errors"
	"fmt"
	"slices"

	"github.com/rsqld/rsqld/db/sqlite"
)

// CodeForeignKey is SQLITE_CONSTRAINT_FOREIGNKEY.
const CodeForeignKey = 787

// ForeseenConstraints are the extended codes of the constraints for which SQLite opens a statement journal if it needs
// one: CHECK, FOREIGN KEY, NOT NULL, PRIMARY KEY, UNIQUE and the rowid.
var ForeseenConstraints = []int{275, CodeForeignKey, 1299, 1555, 2067, 2579}

// codeCorruptIndex is SQLITE_CORRUPT_INDEX: the entry of a row is missing in an index.
const codeCorruptIndex = 779

// codeUnreadable is SQLITE_IOERR_CORRUPTFS: a read has failed as that of a bad sector does. SQLite turns it into
// SQLITE_CORRUPT only within a statement.
const codeUnreadable = 8458

// codeLockedVTable is SQLITE_LOCKED_VTAB: a statement writes to an R-tree that it reads. The error is deterministic,
// because only statements of the current entry are open on the writer.
const codeLockedVTable = 518

// Codes returns the primary and the extended code of a result's error.
func Codes(err error) (code, extended int) {
	var (
		fromSQLite *sqlite.Error
		policy     *PolicyError
		limit      *LimitError
		argument   *ArgumentError
	)
	switch {
	case err == nil:
		return 0, 0
	case errors.As(err, &fromSQLite):
		return fromSQLite.Code, fromSQLite.Extended
	case errors.As(err, &policy):
		return sqlite.CodeAuth, sqlite.CodeAuth
	case errors.As(err, &limit):
		return sqlite.CodeTooBig, sqlite.CodeTooBig
	case errors.As(err, &argument):
		return sqlite.CodeRange, sqlite.CodeRange
	}
	return sqlite.CodeError, sqlite.CodeError
}

// refusal marks an error of a command as deterministic if it has no type or sentinel.
type refusal struct{ error }

func (r *refusal) Unwrap() error { return r.error }

// refusals contains the deterministic sentinels.
var refusals = []error{
	ErrBootstrapped, ErrNotBootstrapped, ErrTokenUnknown, ErrTokenExpired, ErrTokenUsed, ErrTokenLearner,
	ErrTokenExists, ErrTooManyTokens, ErrMemberUnknown,
	ErrMemberRemoved, ErrMemberName, ErrMemberKey, ErrRotating, ErrAuthority, ErrUserExists, ErrUserUnknown,
	ErrStepDiffers, ErrAbandoned,
	ErrUploading, ErrNoUpload, ErrHeavy, ErrNoDatabase, ErrDatabaseExists,
}

// Deterministic reports whether err depends only on the entry and the rows, and is therefore the result of the entry.
// No result is stored for other errors.
func Deterministic(err error) bool {
	if fromSQLite, ok := errors.AsType[*sqlite.Error](err); ok {
		return fromSQLite.TableFull || fromSQLite.Extended == codeLockedVTable ||
			sqlite.Class(fromSQLite.Extended) == sqlite.Deterministic
	}
	for _, own := range []any{new(*PolicyError), new(*LimitError), new(*ArgumentError), new(*VetoError),
		new(*refusal)} {
		if errors.As(err, own) {
			return true
		}
	}
	return slices.ContainsFunc(refusals, func(sentinel error) bool { return errors.Is(err, sentinel) })
}

// SQLiteCode returns the primary result code of an error of SQLite, and sqlite.CodeOK for any other error.
func SQLiteCode(err error) int {
	if fromSQLite, ok := errors.AsType[*sqlite.Error](err); ok {
		return fromSQLite.Code
	}
	return sqlite.CodeOK
}

// Interrupted reports whether err is the error of an interrupted statement.
func Interrupted(err error) bool { return SQLiteCode(err) == sqlite.CodeInterrupt }

// Damaged reports whether an error of Apply or Base means that the database is damaged, so that it must be replaced by
// another copy. Other errors of the environment can be temporary.
func Damaged(err error) bool {
	e, is := errors.AsType[*sqlite.Error](err)
	return is && (e.Code == sqlite.CodeCorrupt || e.Code == sqlite.CodeNotADB || e.Extended == codeUnreadable)
}

// Damagef returns an error for which Damaged is true.
func Damagef(format string, args ...any) error {
	return &sqlite.Error{
		Code: sqlite.CodeCorrupt, Extended: sqlite.CodeCorrupt, Offset: -1, Message: fmt.Sprintf(format, args...),
	}
}

// Refuse marks an error of a command as deterministic.
func Refuse(err error) error { return &refusal{err} }

// doubtfulCodes are the primary codes that name no failure of the disk or the memory, and are not known to be
// deterministic.
var doubtfulCodes = []int{
	sqlite.CodeCorrupt, sqlite.CodeInternal, sqlite.CodeLocked, sqlite.CodeSchema, sqlite.CodeMisuse,
	sqlite.CodeNotFound,
}

// Doubtful reports whether one node or all nodes may have an error.
func Doubtful(err error) bool {
	return slices.Contains(doubtfulCodes, SQLiteCode(err)) && !Deterministic(err)
}

const indexRemedy = "if PRAGMA integrity_check names only indexes, REINDEX repairs them"

// withRemedy adds a remedy to the errors with which SQLite reports that an index disagrees with its table.
func withRemedy(err *sqlite.Error) *sqlite.Error {
	explained := *err
	if err.Extended == codeCorruptIndex {
		explained.Message = "an index disagrees with its table: REINDEX repairs it"
	} else {
		explained.Message += ": " + indexRemedy
	}
	return &explained
}
