package engine

import (
	"errors"
	"fmt"
	"strings"

	"github.com/rsqld/rsqld/db/command/commandpb"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/db/sqltext"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// An interactive transaction is executed at least twice. First, the leader alone executes it statement by statement for the
// client (type Transaction). At its commit, every replica executes its statements as the steps of one entry. Both use
// the functions of this file, with the same savepoints, so that their effects are equal. Each step contains its first
// outcome, and the entry is rolled back if the second outcome differs.

var (
	// ErrStepDiffers is the result of a transaction whose statements had another outcome when the entry was applied
	// than the client had received.
	ErrStepDiffers = errors.New("a statement of the transaction had another outcome when it was committed")
	// ErrAbandoned is the result of an abandoned write. It was not executed and never will be.
	ErrAbandoned = errors.New("the transaction was not committed")
)

type stepOutcome struct {
	// extended is SQLite's extended result code. If it is not 0, the other fields are 0.
	extended                   int
	rowsAffected, lastInsertID int64
}

// fatalError ends a transaction: the effects of the step cannot be undone separately, or could differ between replicas.
type fatalError struct{ error }

func (e *fatalError) Unwrap() error { return e.error }

// stepContext sets the time and the random seed for one step. All other state of the connection results from the
// preceding steps.
func (w *writer) stepContext(unixNano int64, seed uint64) {
	if w.uses(sourceClock) {
		w.clock.SetUnixNano(unixNano)
	}
	if w.uses(sourceSeed) {
		w.conn.SeedRandom(seed)
	}
}

// step executes a prepared statement as a step. The error is a *fatalError, or an error of SQLite after which the
// transaction continues. The latter is a regular outcome.
func (w *writer) step(stmt *sqlite.Stmt, steps func() error) (o stepOutcome, err error) {
	o.rowsAffected, err = w.execute(stmt, steps)
	f := w.users.facts
	switch {
	case err == nil:
		if err := w.inspect(stmt); err != nil { // the statement cannot be rolled back separately
			return stepOutcome{}, &fatalError{err}
		}
		o.lastInsertID = w.conn.LastInsertRowID()
		return o, nil
	case w.conn.Autocommit(), w.meter.breach != nil, f.refusal != nil, f.createsVirtual, !deterministic(err):
		return stepOutcome{}, &fatalError{err}
	}
	if f.schema {
		if err := w.forgetSchema(); err != nil {
			return stepOutcome{}, &fatalError{err}
		}
	}
	_, o.extended = codes(err)
	return o, err
}

// savepoint executes a savepoint statement of a user as a step.
func (w *writer) savepoint(m sqltext.Savepoint) error {
	if isInternal(m.Name) {
		return &PolicyError{"the savepoint " + m.Name, "names that begin with " + internalPrefix + " belong to rsqld itself; choose another name"}
	}
	return w.moveSavepoint(m)
}

// moveSavepoint executes a savepoint statement with any name.
func (w *writer) moveSavepoint(m sqltext.Savepoint) error {
	if m.Verb == sqltext.RollbackTo && w.left.virtual {
		return &PolicyError{"rollback to a savepoint after create virtual table",
			"SQLite does not tell the virtual table; roll the whole transaction back, or create the table before it"}
	}
	if err := execInternal(w.conn, string(m.Verb)+` "`+strings.ReplaceAll(m.Name, `"`, `""`)+`"`); err != nil {
		return err
	}
	w.changes.moveSavepoint(m)
	if m.Verb == sqltext.RollbackTo && w.left.schema {
		return w.forgetSchema()
	}
	return nil
}

func (w *writer) transaction(t *commandpb.Transaction, r *Result) error {
	if t.Chain != nil && *t.Chain != w.state.chain.Hash {
		return fmt.Errorf("%w: the entries before it are not those that it has seen", ErrStepDiffers)
	}
	for i, step := range t.Steps {
		r.Statement = i
		if step.GetStatement() != nil {
			w.state.time = max(w.state.time, step.Time)
		}
		if err := w.replay(step); err != nil {
			r.SQL = step.GetStatement().GetSql()
			return err
		}
	}
	r.Statement = 0
	return nil
}

// replay executes a recorded step and compares its outcome with the first one.
func (w *writer) replay(step *commandpb.Step) error {
	var got stepOutcome
	var err error
	switch kind := step.Kind.(type) {
	case *commandpb.Step_Statement:
		w.stepContext(step.Time, step.Seed)
		got, err = w.replayStatement(kind.Statement, func(*sqlite.Stmt) error { return nil })
	case *commandpb.Step_Savepoint:
		err = w.moveSavepoint(sqltext.Savepoint{Verb: sqltext.SetSavepoint, Name: kind.Savepoint})
	case *commandpb.Step_Release:
		err = w.moveSavepoint(sqltext.Savepoint{Verb: sqltext.ReleaseSavepoint, Name: kind.Release})
	case *commandpb.Step_RollbackTo:
		err = w.moveSavepoint(sqltext.Savepoint{Verb: sqltext.RollbackTo, Name: kind.RollbackTo})
	}
	var fatal *fatalError
	if err != nil && (errors.As(err, &fatal) || !deterministic(err)) {
		return err
	}
	want := stepOutcome{int(step.Extended), step.RowsAffected, step.LastInsertId}
	if err != nil && got.extended == 0 {
		_, got.extended = codes(err)
	}
	if got != want {
		return fmt.Errorf("%w: code %d, %d rows, id %d instead of code %d, %d rows, id %d", ErrStepDiffers,
			got.extended, got.rowsAffected, got.lastInsertID, want.extended, want.rowsAffected, want.lastInsertID)
	}
	return nil
}

// replayStatement executes the statement of a step, and calls each for each of its rows.
func (w *writer) replayStatement(s *sqlpb.Statement, each func(*sqlite.Stmt) error) (stepOutcome, error) {
	stmt, rest, err := w.compile(s.Sql)
	if err != nil {
		return stepOutcome{}, err
	}
	if stmt == nil || rest != "" {
		if stmt != nil {
			w.users.done(stmt)
		}
		return stepOutcome{}, &refusal{errors.New("a step of a transaction is not one statement")}
	}
	defer w.users.done(stmt)
	if verdict := w.users.facts.verdict(); verdict != nil {
		return stepOutcome{}, verdict
	}
	args := NewArguments(s)
	row, err := args.rowFor(stmt, true)
	if err != nil {
		return stepOutcome{}, err
	}
	if err := bind(stmt, row); err != nil {
		return stepOutcome{}, w.state.limits.named(err)
	}
	return w.step(stmt, func() error { return drain(stmt, func() error { return each(stmt) }) })
}

// drain executes a statement to its end and calls row for each row.
func drain(stmt *sqlite.Stmt, row func() error) error {
	for {
		more, err := stmt.Step()
		if err != nil || !more {
			return err
		}
		if err := row(); err != nil {
			return err
		}
	}
}
