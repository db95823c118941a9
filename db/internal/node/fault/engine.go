package fault

import (
	"errors"
	"slices"
	"strings"

	"github.com/rsqld/rsqld/db/internal/command/commandpb"
	"github.com/rsqld/rsqld/db/internal/engine"
	"github.com/rsqld/rsqld/db/internal/engine/files"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/system"
	"github.com/rsqld/rsqld/db/internal/memory"
	"github.com/rsqld/rsqld/db/internal/share"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// sessionRefusals are errors of writes that were not executed because of the state of their session. A write that was
// sent only once may be sent again in a new session.
var sessionRefusals = []error{system.ErrSessionExpired, system.ErrSessionAhead, system.ErrSessionOrder, system.ErrNumberUsed}

// wholeRebuild replaces model.RebuildSteps in an answer. DROP TABLE also drops the indexes and triggers of the table.
const wholeRebuild = "drop the old one, rename the new one, and create its indexes and triggers again"

// FromEngine converts an error of the engine. These errors are deterministic: errors of SQLite with code and position,
// policy errors, and limits that an entry exceeded.
func FromEngine(err error) *Error {
	e := &Error{Class: sqlpb.Class_CLASS_SQL, Code: codeError, Extended: codeError, Message: err.Error(), Offset: -1, Abandoned: model.Abandoned(err)}
	var (
		fromSQLite *sqlite.Error
		policy     *model.PolicyError
		limit      *model.LimitError
		argument   *model.ArgumentError
		recalled   *model.RecalledError
		full       *share.Error
	)
	switch {
	case errors.Is(err, memory.ErrExhausted):
		return Busy(err.Error())
	case errors.As(err, &full) && (errors.Is(err, model.ErrReaderTimeout) || errors.Is(err, engine.ErrTrialTimeout)):
		return Busy(full.Error())
	case errors.As(err, &recalled):
		return recalledError(recalled)
	case errors.Is(err, system.ErrResultGone):
		return OutcomeUnknown(err)
	case slices.ContainsFunc(sessionRefusals, func(refusal error) bool { return errors.Is(err, refusal) }):
		return &Error{Class: sqlpb.Class_CLASS_SESSION, Retry: sqlpb.Retry_RETRY_SAME, Offset: -1, Message: err.Error(), Unchanged: true}
	case files.Full(err):
		e.Class, e.Code, e.Extended, e.Message = sqlpb.Class_CLASS_DISK_FULL, CodeFull, CodeFull, FullText+e.Message
	case errors.As(err, &fromSQLite):
		e.Code, e.Extended, e.Offset = int32(fromSQLite.Code), int32(fromSQLite.Extended), int32(fromSQLite.Offset)
		e.Message = fromSQLite.Message
		if fromSQLite.Code == CodeFull { // a table is full
			e.Message = FullText + e.Message
		}
		if fromSQLite.Extended == model.CodeForeignKey {
			e.Message = strings.Replace(e.Message, model.RebuildSteps, wholeRebuild, 1)
		}
	case errors.As(err, &policy):
		e.Class, e.Code, e.Extended = sqlpb.Class_CLASS_DENIED, codeAuth, codeAuth
	case errors.As(err, &limit):
		e.Class, e.Code, e.Extended, e.Message = sqlpb.Class_CLASS_TOO_LARGE, codeTooBig, codeTooBig, limitText(err)
	case errors.Is(err, model.ErrReaderTimeout), errors.Is(err, engine.ErrTrialTimeout):
		return Interrupted(err.Error())
	case errors.As(err, &argument):
		e.Code, e.Extended = codeRange, codeRange
	case errors.Is(err, model.ErrSwitched):
		return Busy(err.Error())
	case errors.Is(err, model.ErrNoDatabase):
		return NoDatabase("%v", err)
	case errors.Is(err, engine.ErrReplaying):
		return Stale("%v", err)
	case IsShutdown(err):
		return ShuttingDown()
	case errors.Is(err, engine.ErrQuarantined):
		return Quarantined(err)
	}
	return e
}

// recalledError returns the stored error of a repeated write.
func recalledError(r *model.RecalledError) *Error {
	e := &Error{Class: sqlpb.Class_CLASS_SQL, Message: r.Message, Offset: -1, Abandoned: model.Abandoned(r)} // FromEntry sets the codes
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

// limitText returns the message of an model.LimitError. It begins with SQLite's text if SQLite has the same limit.
func limitText(err error) string {
	if text, has := sqliteLimits[model.ExceededLimit(err)]; has {
		return text + strings.TrimPrefix(err.Error(), "too_large")
	}
	return err.Error()
}

// FromEntry returns the error of an entry that was rolled back.
func FromEntry(r *model.Result) *Error {
	e := FromEngine(r.Err)
	if r.Code != 0 {
		e.Code, e.Extended = int32(r.Code), int32(r.Extended)
	}
	e.Statement, e.SQL = uint32(r.Statement), r.SQL
	if e.Class != sqlpb.Class_CLASS_SESSION && e.Class != sqlpb.Class_CLASS_OUTCOME_UNKNOWN {
		e.Index = r.Index
	}
	return e
}

// Succeeded returns the result of a proposal, or an error if the proposal failed or its entry was rolled back.
func Succeeded(result *model.Result, failed *Error) (*model.Result, *Error) {
	if failed == nil && result.Err != nil {
		return nil, FromEntry(result)
	}
	return result, failed
}
