package engine

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/rsqld/rsqld/db/command"
	"github.com/rsqld/rsqld/db/command/commandpb"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/db/sqltext"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// run executes a statement that does not change savepoints.
func (t *Transaction) run(ctx context.Context, w *writer, o StepOptions, text string, args *Arguments) (r StepResult, rest string, err error) {
	w.stepContext(t.time, o.Seed)
	stmt, rest, err := w.users.prepare(text)
	if err != nil {
		return r, "", err
	}
	if stmt == nil {
		r.Empty = true
		return r, rest, args.finish()
	}
	defer w.users.done(stmt)
	row, err := args.rowFor(stmt, rest == "")
	if err != nil {
		return r, "", err
	}
	if err := bind(stmt, row); err != nil {
		return r, "", w.state.limits.named(err)
	}
	r.Columns, r.Wrote = typedColumns(w.conn, stmt), classOf(text, stmt, &w.users.facts) == Write
	if r.Wrote && o.ReadOnly {
		return r, "", ErrNotRead
	}
	if r.Columns != nil {
		r.Rows = &Spool{engine: t.engine}
	}
	if r.Wrote || w.users.facts.legacyAlterTable != nil { // later steps depend on the PRAGMA
		// The step is kept until the end of the transaction and must not refer to the memory of the request, which may
		// be large.
		step := &sqlpb.Statement{Sql: strings.Clone(text[:len(text)-len(rest)]), Args: bytes.Clone(row)}
		err = t.write(w, stmt, step, o.Seed, &r)
	} else {
		err = t.read(ctx, w, stmt, &r)
	}
	if err != nil && r.Rows != nil {
		err = errors.Join(err, r.Rows.Close())
		r.Rows = nil
	}
	return r, rest, err
}

// read executes a statement that changes nothing. It is not recorded.
func (t *Transaction) read(ctx context.Context, w *writer, stmt *sqlite.Stmt, r *StepResult) error {
	if refusal := w.users.facts.refusal; refusal != nil {
		return refusal
	}
	err := drain(stmt, func() (err error) {
		if r.Rows != nil {
			t.scratch, err = r.Rows.add(stmt, len(r.Columns), t.scratch)
		}
		return err
	})
	var fromSQLite *sqlite.Error
	switch {
	case err == nil:
		return nil
	case w.conn.Autocommit():
		return &fatalError{err}
	case errors.As(err, &fromSQLite) && fromSQLite.Code == sqlite.CodeInterrupt && ctx.Err() != nil:
		return err
	case fromSQLite != nil && !deterministic(err):
		return &fatalError{err}
	}
	return w.state.limits.named(err)
}

// write executes a statement that may change something, and records it even if it fails.
func (t *Transaction) write(w *writer, stmt *sqlite.Stmt, recorded *sqlpb.Statement, seed uint64, r *StepResult) error {
	if verdict := w.users.facts.verdict(); verdict != nil {
		return verdict
	}
	step := &commandpb.Step{Kind: &commandpb.Step_Statement{Statement: recorded}, Time: t.time, Seed: seed}
	if err := t.checkSize(step); err != nil {
		return err
	}
	var storeErr error // an error of storing rows must not end a recorded statement
	got, err := w.step(stmt, func() error {
		return drain(stmt, func() error {
			if storeErr == nil && r.Rows != nil {
				t.scratch, storeErr = r.Rows.add(stmt, len(r.Columns), t.scratch)
			}
			return nil
		})
	})
	var fatal *fatalError
	if errors.As(err, &fatal) {
		return err
	}
	step.Extended, step.RowsAffected, step.LastInsertId = int32(got.extended), got.rowsAffected, got.lastInsertID
	r.RowsAffected, r.LastInsertID = got.rowsAffected, got.lastInsertID
	t.record(step)
	if err == nil && storeErr != nil {
		// SQLite cannot undo the statement alone, and its client must not commit changes whose rows it has lost.
		return &fatalError{fmt.Errorf("keeping the rows of a write: %w", storeErr)}
	}
	return err
}

// moveSavepoint executes a SAVEPOINT, RELEASE or ROLLBACK TO of the client.
func (t *Transaction) moveSavepoint(w *writer, m sqltext.Savepoint) error {
	if err := t.checkSize(savepointStep(m)); err != nil {
		return err
	}
	if err := w.savepoint(m); err != nil {
		if !deterministic(err) {
			return &fatalError{err}
		}
		return err
	}
	t.record(savepointStep(m))
	return nil
}

func savepointStep(m sqltext.Savepoint) *commandpb.Step {
	switch m.Verb {
	case sqltext.SetSavepoint:
		return &commandpb.Step{Kind: &commandpb.Step_Savepoint{Savepoint: m.Name}}
	case sqltext.ReleaseSavepoint:
		return &commandpb.Step{Kind: &commandpb.Step_Release{Release: m.Name}}
	}
	return &commandpb.Step{Kind: &commandpb.Step_RollbackTo{RollbackTo: m.Name}}
}

// stepOverhead is an upper limit for the size of the fields of a step that are set after its execution.
const stepOverhead = 64

// checkSize returns an error if the entry has no room for a step.
func (t *Transaction) checkSize(step *commandpb.Step) error {
	if t.bytes+proto.Size(step)+stepOverhead > command.MaxBytes-stepOverhead {
		return &LimitError{"log.max_entry", command.MaxBytes, "bytes of statements and arguments in one transaction"}
	}
	if len(t.steps) >= command.MaxStatements {
		return &LimitError{"max_statements", command.MaxStatements, "statements that write in one transaction"}
	}
	return nil
}

// record adds a step.
func (t *Transaction) record(step *commandpb.Step) {
	t.bytes += proto.Size(step) + stepOverhead
	t.steps = append(t.steps, step)
}
