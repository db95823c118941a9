package txn

import (
	"context"
	"errors"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/writer"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/db/sqltext"
)

// A write that has no table in common with the earlier statements of its concurrent transaction takes a shortcut: it
// runs without repeating them. Its result and theirs may then come from different states, so the transaction is
// unvalidated until its next ordinary call, which repeats and compares all statements. Correctness rests only on that
// call. The comparison of tables just avoids needless conflicts.
//
// Only a provisional result may come from a shortcut: that of a write which has changed rows and returns none. After
// any other outcome the statement runs again in the ordinary way.

// errNoShortcut reports that a shortcut had no effect, and that the statement must run again.
var errNoShortcut = errors.New("the statement needs the earlier ones")

// trees contains the results of Stmt.Trees for several statements.
type trees struct{ used, written uint64 }

func (t *trees) add(stmt *sqlite.Stmt) {
	used, written := stmt.Trees()
	t.used, t.written = t.used|used, t.written|written
}

// IsValidated reports whether all results of the transaction come from one state. It also works after its end.
func IsValidated(t *Transaction) bool { return !t.isUnvalidated }

// Validate is a call without a statement. Unless it returns an error, IsValidated is true afterwards.
func Validate(ctx context.Context, t *Transaction) error {
	return t.withWriter(ctx, func(context.Context, *writer.Writer) error { return nil })
}

// mayShortcut reports whether the first statement of a text is a candidate for a shortcut.
func (t *Transaction) mayShortcut(text string) bool {
	return t.request.Provisional && !t.keepsLock && t.hasBase && t.savepoints.top == nil &&
		sqltext.First(text).Is("insert", "update", "delete")
}

// isIndependent reports whether the first statement of a text returns no rows and needs none of the earlier ones.
func (t *Transaction) isIndependent(h *Hold, text string) bool {
	if t.readSet.origin != h.origin() {
		return false
	}
	w := h.writer
	model.SetPragmas(w.Conn, t.newest, &w.State.Limits) // foreign keys add tables
	stmt, _, err := w.Preparer.Prepare(text)
	if err != nil || stmt == nil {
		return false // the ordinary call reports the error
	}
	defer w.Preparer.Done(stmt)
	used, written := stmt.Trees()
	return stmt.ColumnCount() == 0 && used&t.trees.written == 0 && written&t.trees.used == 0
}

// shortcut is call for the statement t.candidate, while no transaction is current.
func (t *Transaction) shortcut(ctx context.Context, h *Hold, f writerFunc) error {
	w, text := h.writer, t.candidate
	t.candidate = ""
	steps, bytes, history := t.steps, t.bytes, t.readSet
	err := t.interruptible(ctx, w, func() error {
		if !t.isIndependent(h, text) {
			return errNoShortcut
		}
		t.m.current.Store(t)
		t.time = max(t.time, w.State.Time)
		if err := w.BeginSteps(t.time, t.newest); err != nil {
			return &writer.FatalError{Err: err}
		}
		w.LimitSteps() // a large write would run twice
		return f(ctx, w)
	})
	if errors.Is(err, errNoShortcut) {
		return t.call(ctx, h, f)
	}
	// A transaction that begins to keep the lock has no further conflicts, so it must be validated.
	isTaken := err == nil && len(t.steps) > len(steps) && t.steps[len(steps)].RowsAffected > 0 &&
		!t.hasGrownLarge(w) && !t.readSet.isLong()
	if isTaken {
		t.newest, t.isUnvalidated = model.SessionValuesOf(w.Conn), true
	}
	fatal, isFatal := errors.AsType[*writer.FatalError](err)
	if isFatal && ctx.Err() == nil && !model.Deterministic(fatal.Err) {
		t.fail(h, fatal.Err, false)
	} else if isFatal || !h.undoCurrent() || len(h.speculation.entries) == 0 {
		h.dropSpeculation()
	}
	switch {
	case t.Err() != nil:
		t.m.reservedIDs.Release(t) // f may have reserved some after the end
		return t.Err()
	case !isTaken:
		t.steps, t.bytes, t.readSet = steps, bytes, history
		return errNoShortcut
	}
	return nil
}
