package store

import (
	"context"
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/txn"
	"github.com/rsqld/rsqld/db/internal/node/fault"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/transport"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// The message of an error that SQLite has too begins with the text of SQLite.
func TestErrorTexts(t *testing.T) {
	late, cancel := context.WithDeadline(t.Context(), time.Now())
	defer cancel()
	for _, test := range []struct {
		err  *fault.Error
		code int32
		text string
	}{
		{fault.Busy("x"), 5, "database is locked: x"},
		{RolledBackError(fmt.Errorf("%w: %w", model.ErrTransactionOver, errIdle)), 517, "database is locked: the transaction was undone: it was idle"},
		{fault.ReadOnly("x"), 8, "attempt to write a readonly database: x"},
		{fault.Ended(late), 9, "interrupted: the deadline passed"},
		{fault.FromEngine(model.ErrReaderTimeout), 9, "interrupted: the read ran longer"},
		{fault.FromEngine(&sqlite.Error{Code: 13, Extended: 13, Message: "a table is full", TableFull: true}), 13, "database or disk is full: a table is full"},
		{fault.FromEngine(syscall.ENOSPC), 13, "database or disk is full: no space left"},
		{fault.FromEngine(&model.LimitError{Setting: "sql.max_value_bytes", Limit: 7, Unit: "bytes"}), 18, "string or blob too big: more than 7 bytes"},
		{fault.FromEngine(&model.LimitError{Setting: "sql.max_statement_bytes", Limit: 7, Unit: "bytes"}), 18, "statement too long: more than 7 bytes"},
		{fault.FromEngine(&model.LimitError{Setting: "sql.max_rows", Limit: 7, Unit: "rows"}), 18, "too_large: more than 7 rows"},
	} {
		if test.err.Extended != test.code || test.err.Code != test.code&0xff || !strings.HasPrefix(test.err.Error(), test.text) {
			t.Errorf("code %d, %q; want %d, %q", test.err.Extended, test.err, test.code, test.text)
		}
	}
}

// The entries of a new leader can end a transaction before its supervisor notices the change of the term.
func TestOvertakenIsNoConflict(t *testing.T) {
	got, want := RolledBackError(fmt.Errorf("x: %w", txn.ErrOvertaken)), RolledBackError(errDeposed)
	if got.Class != want.Class || got.Retry != want.Retry || got.Extended != want.Extended {
		t.Errorf("got %+v, want the class of %+v", *got, *want)
	}
}

// TestRecalledCommitError proves that a client may retry a refused transaction even if the first answer was lost.
func TestRecalledCommitError(t *testing.T) {
	const stored = "a statement of the transaction had another outcome when it was committed"
	for text, wantRetry := range map[string]bool{stored + ": details": true, stored + " twice": false} {
		failed := commitError(&model.Result{Index: 7, Err: &model.RecalledError{Message: text}})
		if isBusy := failed.Class == sqlpb.Class_CLASS_BUSY; isBusy != wantRetry {
			t.Errorf("%q has class %v and %v", text, failed.Class, failed.Retry)
		}
	}
}

// A statement that the stop of its node interrupts is no error of SQL, so that the client retries its transaction.
func TestInterruptionByShutdown(t *testing.T) {
	for _, cause := range []error{fault.ErrClosing, transport.ErrClosed, model.ErrClosed} {
		ctx, cancel := context.WithCancelCause(t.Context())
		cancel(cause)
		err := model.InterruptedError(ctx)
		for _, got := range []*fault.Error{statementError(err), RolledBackError(err)} {
			if got.Class != sqlpb.Class_CLASS_SHUTTING_DOWN {
				t.Errorf("%v has the class %v", err, got.Class)
			}
		}
	}
}
