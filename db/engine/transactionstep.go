package engine

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/rsqld/rsqld/db/command"
	"github.com/rsqld/rsqld/db/command/commandpb"
	"github.com/rsqld/rsqld/db/internal/share"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// run executes a statement that does not change savepoints.
func (t *Transaction) run(ctx context.Context, w *writer, o StepOptions, text string, args *Arguments) (r StepResult, rest string, err error) {
	w.stepContext(t.time, o.Seed)
	// A PRAGMA takes effect when it is compiled, also behind EXPLAIN or before a syntax error. Only a step may keep that effect.
	// EXPLAIN of a write also resets changes(), and the commit does not repeat it.
	deferred, counters, steps := w.conn.DeferForeignKeys(), w.conn.Counters(), len(t.steps)
	defer func() {
		if len(t.steps) == steps {
			w.conn.SetDeferForeignKeys(deferred && !w.conn.Autocommit())
		}
		if len(t.steps) == steps && !r.Wrote {
			w.conn.SetCounters(counters)
		}
	}()
	stmt, rest, err := w.users.prepare(text)
	if err != nil {
		return r, "", err
	}
	if stmt == nil {
		r.Empty = true
		return r, rest, args.finish()
	}
	defer func() {
		if stmt != nil {
			w.users.done(stmt)
		}
	}()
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
	isStep := r.Wrote || w.users.facts.legacyAlterTable != nil // later steps depend on the PRAGMA
	var step *commandpb.Step
	if isStep || t.history.isComplete {
		// The step is kept until the end of the transaction and must not refer to the memory of the request, which may
		// be large.
		kept := &sqlpb.Statement{Sql: strings.Clone(text[:len(text)-len(rest)]), Args: bytes.Clone(row)}
		if r.Wrote && !t.keepsLock {
			if stmt, kept, err = t.reserveIDs(w, stmt, kept); err != nil {
				return r, "", err
			}
		}
		step = &commandpb.Step{Kind: &commandpb.Step_Statement{Statement: kept}, Time: t.time, Seed: o.Seed}
	}
	if r.Columns != nil {
		r.Rows = &Spool{temp: t.engine.tempOf(share.UserOf(ctx))}
	}
	if isStep {
		err = t.write(w, stmt, step, &r)
	} else {
		err = t.read(ctx, w, stmt, step, &r)
	}
	if err != nil && r.Rows != nil {
		err = errors.Join(err, r.Rows.Close())
		r.Rows = nil
	}
	return r, rest, err
}

// reserveIDs replaces a bound INSERT by one with reserved ids, if its form permits that. The caller releases the statement that is
// returned, unless it is nil.
func (t *Transaction) reserveIDs(w *writer, stmt *sqlite.Stmt, s *sqlpb.Statement) (*sqlite.Stmt, *sqlpb.Statement, error) {
	rewritten, err := t.engine.reservedIDs.rewrite(w, t, stmt, s)
	if err != nil {
		return stmt, nil, &fatalError{fmt.Errorf("reserving ids: %w", err)}
	}
	if rewritten == nil {
		return stmt, s, nil
	}
	w.users.done(stmt)
	if stmt, _, err = w.users.prepare(rewritten.Sql); err == nil {
		err = bind(stmt, rewritten.Args)
	}
	return stmt, rewritten, w.state.limits.named(err)
}

// newHash returns the hash for the result of a statement, or nil if the history does not need it.
func (t *Transaction) newHash() *resultHash {
	if !t.history.isComplete {
		return nil
	}
	return newResultHash()
}

// keepRow adds the current row of a statement to its result and to its hash.
func (t *Transaction) keepRow(stmt *sqlite.Stmt, r *StepResult, hash *resultHash) (err error) {
	if r.Rows == nil {
		return nil
	}
	if t.scratch, err = r.Rows.add(stmt, len(r.Columns), t.scratch); err != nil {
		return err
	}
	return hash.Row(t.scratch)
}

// read executes a statement that changes nothing. It is not a part of the entry, but of the history.
func (t *Transaction) read(ctx context.Context, w *writer, stmt *sqlite.Stmt, step *commandpb.Step, r *StepResult) error {
	if refusal := w.users.facts.refusal; refusal != nil {
		return refusal
	}
	hash := t.newHash()
	err := drain(stmt, func() error { return t.keepRow(stmt, r, hash) })
	if err == nil || sqliteCode(err) != sqlite.CodeOK && deterministic(err) { // other errors tell nothing about the rows
		t.history.add(remembered{step: step, isRead: true, result: hash.ofRead(err)})
	}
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
func (t *Transaction) write(w *writer, stmt *sqlite.Stmt, step *commandpb.Step, r *StepResult) error {
	if verdict := w.users.facts.verdict(); verdict != nil {
		return verdict
	}
	if err := t.checkSize(step); err != nil {
		return err
	}
	var storeErr error // an error of storing rows must not end a recorded statement
	hash := t.newHash()
	got, err := w.step(stmt, func() error {
		return drain(stmt, func() error {
			if storeErr == nil {
				storeErr = t.keepRow(stmt, r, hash)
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
	t.record(step, hash.ofWrite(w, got, err))
	if err == nil && storeErr != nil {
		// SQLite cannot undo the statement alone, and its client must not commit changes whose rows it has lost.
		return &fatalError{fmt.Errorf("keeping the rows of a write: %w", storeErr)}
	}
	return err
}

// stepOverhead is an upper limit for the size of the fields of a step that are set after its execution.
const stepOverhead = 64

// checkSize returns an error if the entry has no room for a step.
func (t *Transaction) checkSize(step *commandpb.Step) error {
	if t.bytes+step.SizeVT()+stepOverhead > command.MaxBytes-stepOverhead {
		return &LimitError{"log.max_entry", command.MaxBytes, "bytes of statements and arguments in one transaction"}
	}
	if len(t.steps) >= command.MaxStatements {
		return &LimitError{"max_statements", command.MaxStatements, "statements that write in one transaction"}
	}
	return nil
}

// record adds a step, whose result has a hash.
func (t *Transaction) record(step *commandpb.Step, result uint64) {
	t.history.add(remembered{step: step, result: result})
	t.bytes += step.SizeVT() + stepOverhead
	t.steps = append(t.steps, step)
}
