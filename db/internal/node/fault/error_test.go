package fault

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// An error after an executed statement does not permit a repetition of the request, and contains what was executed.
func TestErrorAfterStatements(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	for _, test := range []struct {
		err                *Error
		statements, writes int
		want               string
	}{
		{Busy("x"), 0, 0, "database is locked: x; nothing was changed"},
		{Busy("x"), 1, 1, "database is locked: x (the statement before it was executed; it and the following ones were not)"},
		{Ended(ctx), 3, 1, "interrupted: cancelled by the client (each of the 3 statements before it was executed; it and the following ones were not)"},
		{Ended(ctx), 3, 0, "interrupted: cancelled by the client; nothing was changed"},
		{OutcomeUnknown(errors.New("x")), 1, 1, "the outcome of the write is unknown: x; it can still take effect " +
			"later, so retry it only if a unique key prevents a duplicate (the statement before it was executed)"},
		{&Error{Class: sqlpb.Class_CLASS_SQL, Message: "near x"}, 2, 2, "near x"},
		{ShuttingDown(), 1, 0, "this node is shutting down; connect to another"},
		{&Error{Class: sqlpb.Class_CLASS_TOO_LARGE, Message: "applied", Applied: true}, 1, 1, "applied (the statement before it was executed)"},
	} {
		before := test.err.Retry
		got := test.err.After(test.statements, test.writes)
		if got.Error() != test.want || test.statements > 0 && got.Retry != sqlpb.Retry_RETRY_NEVER || test.statements == 0 && got.Retry != before {
			t.Errorf("after %d statements: %q, %v; want %q", test.statements, got.Error(), got.Retry, test.want)
		}
	}
}

// Errors of SQLite keep their result codes. Other errors of the engine get the corresponding code.
func TestSQLErrors(t *testing.T) {
	for _, test := range []struct {
		err    error
		class  sqlpb.Class
		code   int32
		offset int32
	}{
		{fmt.Errorf("x: %w", &sqlite.Error{Code: 19, Extended: 2067, Message: "m", Offset: 4}), sqlpb.Class_CLASS_SQL, 2067, 4},
		{&model.PolicyError{Feature: "attach"}, sqlpb.Class_CLASS_DENIED, codeAuth, -1},
		{&model.LimitError{}, sqlpb.Class_CLASS_TOO_LARGE, codeTooBig, -1},
		{&model.ArgumentError{Reason: "x"}, sqlpb.Class_CLASS_SQL, codeRange, -1},
		{fmt.Errorf("x: %w", model.ErrReaderTimeout), sqlpb.Class_CLASS_CANCELLED, codeInterrupt, -1},
		{model.ErrClosed, sqlpb.Class_CLASS_SHUTTING_DOWN, 0, -1},
		{model.ErrNotRead, sqlpb.Class_CLASS_SQL, codeError, -1},
	} {
		e := Frame(7, FromEngine(test.err)).GetError()
		if e.Class != test.class || e.ExtendedCode != test.code || e.Offset != test.offset || e.Id != 7 {
			t.Errorf("%v becomes %v", test.err, e)
		}
	}
}

// The texts of an error are valid UTF-8 and short enough for a frame.
func TestErrorFits(t *testing.T) {
	long := strings.Repeat("ä", 20<<20)
	e := Frame(1, &Error{Message: "\xff" + long, SQL: "x" + long}).GetError()
	if len(e.Message) > maxErrorMessage || len(e.Sql) > maxErrorSQL || !utf8.ValidString(e.Message) || !utf8.ValidString(e.Sql) || e.Message == "" || e.Sql == "" {
		t.Errorf("the message has %d bytes, the statement %d", len(e.Message), len(e.Sql))
	}
}

// A client repeats a whole transaction only if it is certain that the commit has failed, and if that can help.
func TestWholeTransaction(t *testing.T) {
	for _, test := range []struct {
		err        *Error
		isRepeated bool
		isDenied   bool
	}{
		{err: Busy("x"), isRepeated: true, isDenied: true},
		{err: NoLeader("x").WholeTransaction(), isRepeated: true, isDenied: true},
		{err: &Error{Class: sqlpb.Class_CLASS_DISK_FULL, Retry: sqlpb.Retry_RETRY_SAME}, isDenied: true},
		{err: &Error{Class: sqlpb.Class_CLASS_SQL, Message: "FOREIGN KEY constraint failed"}},
		{err: OutcomeUnknown(errors.New("x"))},
	} {
		got := test.err.WholeTransaction()
		denials := strings.Count(got.Error(), "was not committed")
		if (got.Retry == sqlpb.Retry_RETRY_TRANSACTION) != test.isRepeated || (denials > 0) != test.isDenied || denials > 1 {
			t.Errorf("%v: got %q with %v", got.Class, got, got.Retry)
		}
	}
}

// The refusal of a later attempt does not deny a write that an earlier one may have executed.
func TestFinal(t *testing.T) {
	for name, test := range map[string]struct {
		last    *Error
		decides bool
	}{
		"no leader":             {last: NoLeader("x")},
		"expired result":        {last: &Error{Class: sqlpb.Class_CLASS_SESSION}},
		"result of the entry":   {last: &Error{Class: sqlpb.Class_CLASS_SQL, Index: 7}, decides: true},
		"abandoned transaction": {last: &Error{Retry: sqlpb.Retry_RETRY_TRANSACTION}, decides: true},
	} {
		unknown := OutcomeUnknown(errors.New("x"))
		want := unknown
		if test.decides {
			want = test.last
		}
		if got := test.last.Final(unknown); got != want {
			t.Errorf("%s: got %v, want %v", name, got.Class, want.Class)
		}
		if got := test.last.Final(nil); got != test.last {
			t.Errorf("%s as the only attempt: got %v", name, got)
		}
	}
}
