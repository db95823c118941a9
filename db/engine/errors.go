package engine

import (
	"errors"
	"fmt"
	"slices"
	"syscall"

	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/raft/wal"
)

// Errors of the caller.
var (
	// ErrClosed is returned by all calls on a closed Engine.
	ErrClosed = errors.New("the database is closed")
	// ErrNotRead is returned by Query for a statement that is not a read.
	ErrNotRead = errors.New("the statement writes and must go through the log")
	// ErrSeveral is returned by Query for a text with more than one statement.
	ErrSeveral = errors.New("one statement was expected and another follows it")
	// ErrReaderTimeout ends a read that runs longer than Engine.ReaderTimeout (sql.reader_timeout). An old read
	// prevents SQLite from reusing its write-ahead log.
	ErrReaderTimeout = errors.New("the read ran longer than sql.reader_timeout allows: select less at a time" + raiseReaderTimeout)
)

// raiseReaderTimeout ends the errors of sql.reader_timeout.
const raiseReaderTimeout = ", or raise the limit with `rsqld set sql.reader_timeout=10m`"

// Errors of commands that change the cluster. They are results, so they are the same on every replica.
var (
	// ErrBootstrapped rejects a second Bootstrap.
	ErrBootstrapped = errors.New("the cluster was bootstrapped before")
	// ErrNotBootstrapped rejects commands that need a bootstrapped cluster.
	ErrNotBootstrapped = errors.New("the cluster was not bootstrapped yet")
	// ErrTokenUnknown rejects a join token that was never issued, was revoked, or was replaced by a rotation.
	ErrTokenUnknown = errors.New("the join token is not one of this cluster's, or was revoked or replaced: `rsqld token` prints another")
	// ErrTokenExpired rejects an expired join token.
	ErrTokenExpired = errors.New("the join token has expired: `rsqld token` prints another")
	// ErrTokenUsed rejects a join token that has admitted its maximum number of nodes.
	ErrTokenUsed = errors.New("the join token was used up: `rsqld token` prints another")
	// ErrTokenLearner rejects a voter with a token for learners.
	ErrTokenLearner = errors.New("the join token admits learners only: join with --learner, or let `rsqld token` print one for a voter")
	// ErrTooManyTokens rejects a new token if MaxTokens exist.
	ErrTooManyTokens = fmt.Errorf("the cluster has %d join tokens that can be used: `rsqld token revoke ID` or `rsqld token --rotate` ends some", MaxTokens)
	// ErrTokenExists rejects a new token whose ID exists with another key.
	ErrTokenExists = errors.New("a token with this id exists")
	// ErrUserExists rejects the creation of an existing user.
	ErrUserExists = errors.New("there is a user of this name")
	// ErrUserUnknown rejects a change of a user that does not exist.
	ErrUserUnknown = errors.New("there is no such user")
	// ErrNoDatabase rejects a command for a database that does not exist, or was dropped.
	ErrNoDatabase = errors.New("there is no such database")
	// ErrDatabaseExists rejects the creation of an existing database.
	ErrDatabaseExists = errors.New("there is a database of this name")
	// ErrRotating rejects a new authority of the cluster before the previous replacement is finished.
	ErrRotating = errors.New("another replacement of the cluster's authority is not finished: replace the credentials that `rsqld user list` " +
		"marks, then run `rsqld ca rotate --finish`")
	// ErrAuthority rejects a new authority that is not the successor of the current one, because the authority was
	// replaced meanwhile.
	ErrAuthority = errors.New("the cluster's authority was replaced meanwhile")
	// ErrMemberUnknown rejects a change of a member that does not exist.
	ErrMemberUnknown = errors.New("there is no such member")
	// ErrMemberRemoved rejects a node that was removed from the cluster. Its ID is never used again.
	ErrMemberRemoved = errors.New("this node was removed from the cluster: delete its data directory and join as a new node")
	// ErrMemberName rejects a joining node with the chosen name of another member.
	ErrMemberName = errors.New("another member has this name: choose another one with --name, or remove that member with `rsqld remove NAME` if it is lost")
	// ErrMemberKey rejects a joining node without a public key.
	ErrMemberKey = errors.New("the joining node gave no public key")
)

// PolicyError rejects a statement because its effect could differ between replicas or extend beyond the database. Its
// text contains the rejected feature and an alternative.
type PolicyError struct {
	// Feature is the rejected feature in lower case, for example "attach" or "pragma journal_mode".
	Feature string
	// Reason is the reason and an alternative.
	Reason string
}

func (e *PolicyError) Error() string {
	return fmt.Sprintf("%s is not supported: %s", e.Feature, e.Reason)
}

// LimitError reports that a statement, an entry or a transaction exceeds a limit. All replicas count the work of an
// entry equally, so the error is deterministic.
type LimitError struct {
	// Setting is the name of the limit: a setting of the cluster or a fixed limit.
	Setting string
	// Limit is the value of the limit.
	Limit int64
	// Unit describes what is counted.
	Unit string
}

func (e *LimitError) Error() string {
	if e.Setting == SettingDatabaseBytes {
		return fmt.Sprintf("too_large: more than %d %s, its limit: delete rows, or let an administrator raise it with `rsqld database limit` "+
			"or the setting %s", e.Limit, e.Unit, e.Setting)
	}
	of := "limit"
	if _, set := settingDefaults[e.Setting]; set {
		of = "limit of the setting"
	}
	return fmt.Sprintf("too_large: more than %d %s, the %s %s: do it in smaller parts", e.Limit, e.Unit, of, e.Setting)
}

// ArgumentError reports that the arguments do not match the parameters of the statements.
type ArgumentError struct {
	// Reason describes the expected and the given arguments.
	Reason string
}

func (e *ArgumentError) Error() string { return e.Reason }

// PanicError is the error of Apply after a panic. The engine applies no more entries.
type PanicError struct {
	Entry raft.EntryID
	Value any
}

func (e *PanicError) Error() string {
	return fmt.Sprintf("this version of rsqld cannot apply entry %v of the log: it panicked: %v", e.Entry, e.Value)
}

// VetoError rejects a rowid after which SQLite would choose a random one, so that replicas would differ.
type VetoError struct {
	Table string
	RowID int64
}

func (e *VetoError) Error() string {
	return fmt.Sprintf("table %q may not hold the rowid %d: the rowid after it would be random; use a smaller one", e.Table, e.RowID)
}

// codeForeignKey is SQLITE_CONSTRAINT_FOREIGNKEY.
const codeForeignKey = 787

// foreseenConstraints are the extended codes of the constraints for which SQLite opens a statement journal if it needs one:
// CHECK, FOREIGN KEY, NOT NULL, PRIMARY KEY, UNIQUE and the rowid.
var foreseenConstraints = []int{275, codeForeignKey, 1299, 1555, 2067, 2579}

// codeCorruptIndex is SQLITE_CORRUPT_INDEX: the entry of a row is missing in an index.
const codeCorruptIndex = 779

// codeLockedVTable is SQLITE_LOCKED_VTAB: a statement writes to an R-tree that it reads. The error is deterministic,
// because only statements of the current entry are open on the writer.
const codeLockedVTable = 518

// codes returns the primary and the extended code of a result's error.
func codes(err error) (code, extended int) {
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
	ErrBootstrapped, ErrNotBootstrapped, ErrTokenUnknown, ErrTokenExpired, ErrTokenUsed, ErrTokenLearner, ErrTokenExists, ErrTooManyTokens, ErrMemberUnknown,
	ErrMemberRemoved, ErrMemberName, ErrMemberKey, ErrRotating, ErrAuthority, ErrUserExists, ErrUserUnknown, ErrStepDiffers, ErrAbandoned,
	ErrUploading, ErrNoUpload, ErrHeavy, ErrNoDatabase, ErrDatabaseExists,
}

// deterministic reports whether err depends only on the entry and the rows, and is therefore the result of the entry.
// Unknown errors are errors of the environment, for which no result is stored.
func deterministic(err error) bool {
	if fromSQLite, ok := errors.AsType[*sqlite.Error](err); ok {
		return fromSQLite.TableFull || fromSQLite.Extended == codeLockedVTable ||
			sqlite.Class(fromSQLite.Extended) == sqlite.Deterministic
	}
	for _, own := range []any{new(*PolicyError), new(*LimitError), new(*ArgumentError), new(*VetoError), new(*refusal)} {
		if errors.As(err, own) {
			return true
		}
	}
	return slices.ContainsFunc(refusals, func(sentinel error) bool { return errors.Is(err, sentinel) })
}

// sqliteCode returns the primary result code of an error of SQLite, and sqlite.CodeOK for any other error.
func sqliteCode(err error) int {
	if fromSQLite, ok := errors.AsType[*sqlite.Error](err); ok {
		return fromSQLite.Code
	}
	return sqlite.CodeOK
}

// interrupted reports whether err is the error of an interrupted statement.
func interrupted(err error) bool { return sqliteCode(err) == sqlite.CodeInterrupt }

// Damaged reports whether an error of Apply or Base means that the database is damaged, so that it must be replaced by
// another copy. Other errors of the environment can be temporary.
func Damaged(err error) bool {
	code := sqliteCode(err)
	return code == sqlite.CodeCorrupt || code == sqlite.CodeNotADB
}

// damagef returns an error for which Damaged is true.
func damagef(format string, args ...any) error {
	return &sqlite.Error{Code: sqlite.CodeCorrupt, Extended: sqlite.CodeCorrupt, Offset: -1, Message: fmt.Sprintf(format, args...)}
}

// fullErrors contains the errors of a full disk that do not come from SQLite.
var fullErrors = []error{wal.ErrNoRoom, ErrBackupSpace, ErrTrialSpace, ErrTempSpace, syscall.ENOSPC, syscall.EFBIG}

// Full reports whether err means that the disk is full.
func Full(err error) bool {
	if failed, ok := errors.AsType[*sqlite.Error](err); ok && failed.Code == sqlite.CodeFull && !failed.TableFull {
		return true
	}
	return slices.ContainsFunc(fullErrors, func(full error) bool { return errors.Is(err, full) })
}
