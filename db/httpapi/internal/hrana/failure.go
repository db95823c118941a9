package hrana

import (
	"errors"
	"net/http"
	"strings"

	"github.com/rsqld/rsqld/db/driver"
)

// failure is an error as clients receive it.
type failure struct {
	Message  string `json:"message"`
	Code     string `json:"code"`
	Extended string `json:"extended_code,omitempty"`
	// Offset is the position of the error in the statement, in bytes. Clients of libSQL ignore it.
	Offset *int `json:"offset,omitempty"`
	// index is [driver.Error.Index].
	index uint64
}

func (f *failure) Error() string { return f.Message }

// A message of SQLite may quote a value of any size. It is cut after maxMessage bytes, and after shortMessage if the response
// has no room.
const (
	maxMessage   = 64 << 10
	shortMessage = 200
)

// shorten returns a message of about a size in bytes or less, which does not keep a longer one in memory.
func shorten(message string, size int) string {
	if len(message) <= size {
		return message
	}
	return strings.ToValidUTF8(message[:size], "") + "…"
}

// refusal returns the failure as that of a whole request. Status 400 would say that nothing was executed.
func (f *failure) refusal() *refusal {
	status := http.StatusBadRequest
	switch f.Code {
	case codeResponseLarge, codeUnknown:
		status = http.StatusInternalServerError
	case codeNoDatabase:
		status = http.StatusNotFound
	}
	return &refusal{status: status, code: f.Code, message: f.Message}
}

// Codes of errors that do not come from SQLite.
const (
	codeNoStatement    = "SQL_PARSE_ERROR"
	codeManyStatements = "SQL_MANY_STATEMENTS"
	codeInput          = "SQL_INPUT_ERROR"
	codeBusy           = "SQLITE_BUSY"
	codeRange          = "SQLITE_RANGE"
	codeTooLarge       = "SQLITE_TOOBIG"
	codeNoDatabase     = "NAMESPACE_NOT_FOUND"
	// codeResponseLarge means that the statement was executed, and codeUnknown that it may have been. After any other code
	// the statement has changed nothing.
	codeResponseLarge = "RESPONSE_TOO_LARGE"
	codeUnknown       = "OUTCOME_UNKNOWN"
)

// classCodes contains the codes for classes of errors that have no result code of SQLite.
var classCodes = map[driver.Class]string{
	driver.ClassSQL: "SQLITE_ERROR", driver.ClassBusy: codeBusy, driver.ClassNoQuorum: "NO_QUORUM",
	driver.ClassStale: "STALE", driver.ClassGone: "GONE", driver.ClassTooLarge: codeTooLarge,
	driver.ClassDenied: "SQLITE_AUTH", driver.ClassDiskFull: "SQLITE_FULL", driver.ClassCancelled: "SQLITE_INTERRUPT",
	driver.ClassShuttingDown: "SHUTTING_DOWN", driver.ClassProtocol: codeInput, driver.ClassSession: codeBusy,
	driver.ClassNoDatabase: codeNoDatabase,
}

// failureOf converts an error of the driver.
func failureOf(err error) *failure {
	var own *failure
	var failed *driver.Error
	switch {
	case errors.As(err, &own):
		return own
	case errors.Is(err, driver.ErrUnreachable) && errors.Is(err, driver.ErrDenied):
		return &failure{Message: err.Error(), Code: classCodes[driver.ClassDenied]}
	case errors.Is(err, driver.ErrUnreachable):
		return &failure{Message: err.Error(), Code: "NO_QUORUM"}
	case !errors.As(err, &failed):
		return &failure{Message: err.Error(), Code: codeInput} // an argument that cannot be converted
	case failed.Applied:
		return &failure{Message: failed.Message, Code: codeResponseLarge}
	case failed.Class == driver.ClassOutcomeUnknown: // whatever SQLite's code is
		return &failure{Message: failed.Message, Code: codeUnknown}
	}
	f := &failure{Message: shorten(failed.Message, maxMessage), Code: classCodes[failed.Class], index: failed.Index()}
	if name, known := resultCodes[failed.Code]; known && failed.Class != driver.ClassNoDatabase {
		f.Code = name
	}
	if failed.Offset >= 0 && failed.Class == driver.ClassSQL {
		f.Offset = &failed.Offset
	}
	if failed.ExtendedCode != failed.Code {
		f.Extended = extendedCodes[failed.ExtendedCode]
	}
	return f
}

// refusal is an error of a whole HTTP request.
type refusal struct {
	status  int
	code    string
	message string
	// spent is set if the stream token may have been used by an earlier attempt of the request, with an unknown effect.
	spent bool
	// gone is set if the stream does not exist any more. The result of its commit can still be found.
	gone bool
}

// invalid returns the refusal of a request that violates the protocol.
func invalid(err error) *refusal {
	return &refusal{status: http.StatusBadRequest, code: "PROTOCOL_ERROR", message: err.Error()}
}

// unknown returns the refusal of a request that may have changed the database.
func unknown(cause string) *refusal {
	return (&failure{Code: codeUnknown, Message: "outcome unknown: " + cause +
		"; the request may have been executed and committed, or may still be: retry it only if a unique key " +
		"or its Idempotency-Key prevents a duplicate"}).refusal()
}

// cancelled returns the refusal of requests whose context has ended.
func cancelled(err error, o outline) *refusal {
	if o.mayChange(false, false) {
		return unknown(err.Error())
	}
	return &refusal{status: http.StatusRequestTimeout, code: "CANCELLED", message: err.Error()}
}

// resultCodes contains the names of SQLite's primary result codes (sqlite.org/rescode.html).
var resultCodes = map[int]string{
	1: "SQLITE_ERROR", 2: "SQLITE_INTERNAL", 3: "SQLITE_PERM", 4: "SQLITE_ABORT", 5: "SQLITE_BUSY", 6: "SQLITE_LOCKED", 7: "SQLITE_NOMEM",
	8: "SQLITE_READONLY", 9: "SQLITE_INTERRUPT", 10: "SQLITE_IOERR", 11: "SQLITE_CORRUPT", 12: "SQLITE_NOTFOUND", 13: "SQLITE_FULL",
	14: "SQLITE_CANTOPEN", 15: "SQLITE_PROTOCOL", 16: "SQLITE_EMPTY", 17: "SQLITE_SCHEMA", 18: "SQLITE_TOOBIG", 19: "SQLITE_CONSTRAINT",
	20: "SQLITE_MISMATCH", 21: "SQLITE_MISUSE", 22: "SQLITE_NOLFS", 23: "SQLITE_AUTH", 24: "SQLITE_FORMAT", 25: "SQLITE_RANGE", 26: "SQLITE_NOTADB",
}

// extendedCodes contains the names of those extended result codes that a statement can cause.
var extendedCodes = map[int]string{
	257: "SQLITE_ERROR_MISSING_COLLSEQ", 513: "SQLITE_ERROR_RETRY", 769: "SQLITE_ERROR_SNAPSHOT",
	261: "SQLITE_BUSY_RECOVERY", 517: "SQLITE_BUSY_SNAPSHOT", 773: "SQLITE_BUSY_TIMEOUT",
	262: "SQLITE_LOCKED_SHAREDCACHE", 518: "SQLITE_LOCKED_VTAB", 516: "SQLITE_ABORT_ROLLBACK",
	267: "SQLITE_CORRUPT_VTAB", 523: "SQLITE_CORRUPT_SEQUENCE", 779: "SQLITE_CORRUPT_INDEX",
	275: "SQLITE_CONSTRAINT_CHECK", 531: "SQLITE_CONSTRAINT_COMMITHOOK", 787: "SQLITE_CONSTRAINT_FOREIGNKEY",
	1043: "SQLITE_CONSTRAINT_FUNCTION", 1299: "SQLITE_CONSTRAINT_NOTNULL", 1555: "SQLITE_CONSTRAINT_PRIMARYKEY",
	1811: "SQLITE_CONSTRAINT_TRIGGER", 2067: "SQLITE_CONSTRAINT_UNIQUE", 2323: "SQLITE_CONSTRAINT_VTAB",
	2579: "SQLITE_CONSTRAINT_ROWID", 2835: "SQLITE_CONSTRAINT_PINNED", 3091: "SQLITE_CONSTRAINT_DATATYPE",
	279: "SQLITE_AUTH_USER",
}
