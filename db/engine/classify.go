package engine

import (
	"context"
	"errors"
	"fmt"

	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/db/sqltext"
)

// Class determines how a statement is executed.
type Class uint8

const (
	// Empty is a text without a statement.
	Empty Class = iota
	// Read is a statement that changes nothing. It can run on a reader of any node.
	Read
	// Write is a statement that must be replicated by the log.
	Write
)

func (c Class) String() string {
	switch c {
	case Empty:
		return "empty"
	case Read:
		return "read"
	case Write:
		return "write"
	}
	return fmt.Sprintf("Class(%d)", uint8(c))
}

// Piece is one statement of a text.
type Piece struct {
	// SQL is the unchanged text of the statement.
	SQL   string
	Class Class
	// Parameters contains the name of each parameter without its prefix character, in the order of their numbers. The
	// name is empty for "?" and "?NNN", and for numbers that the statement does not use.
	Parameters []string
	// ForeignKeys is the new value of [SessionValues].ForeignKeys if the statement is executed outside of a
	// transaction, or nil if it does not change the value.
	ForeignKeys *bool
	// LegacyAlterTable is the new value of [SessionValues].LegacyAlterTable, or nil.
	LegacyAlterTable *bool
	// Columns are the columns of the result. They are nil if the statement returns no rows.
	Columns []Column
	// IsExplain reports whether the statement is an EXPLAIN or EXPLAIN QUERY PLAN.
	IsExplain bool
	// ChangesSchema reports whether the statement changes the schema, which following statements may need to compile.
	ChangesSchema bool
	// Scans reports whether the statement is a write that reads or deletes a whole table or index.
	Scans bool
	// Optional reports whether the statement is a write that a client which may only read executes as a read without effect.
	// Programs send PRAGMA optimize on all their connections.
	Optional bool
	// Vacuum reports whether the statement is a VACUUM. An entry cannot contain it.
	Vacuum bool
}

// SetsSession reports whether the statement sets a value of the session. It then reads nothing of the database.
func (p Piece) SetsSession() bool { return p.ForeignKeys != nil || p.LegacyAlterTable != nil }

// Classify splits a text into statements and classifies them, up to the first write. The statements after a write may
// need tables that it creates, so they cannot be prepared yet. In this case the last piece is a Write. Its SQL is the
// rest of the text, and its Parameters are those of the first statement of the rest.
//
// The error is a *PolicyError if every node rejects the statement, and otherwise an error of SQLite. A statement that
// cannot be prepared here ("no such table") may be valid on a node that has applied more entries.
//
// The class does not depend on whether a statement returns rows: INSERT … RETURNING is a write.
func (e *Engine) Classify(ctx context.Context, text string) ([]Piece, error) {
	var pieces []Piece
	for {
		piece, rest, err := e.Next(ctx, text)
		if err != nil {
			return pieces, err
		}
		if piece.Class == Write {
			piece.SQL = text
		}
		pieces = append(pieces, piece)
		if piece.Class == Write || rest == "" {
			return pieces, nil
		}
		text = rest
	}
}

// Next returns the first statement of a text and the text after it, which is empty if it contains only comments and
// semicolons. Errors are those of Classify, or the cause if ctx ends.
func (e *Engine) Next(ctx context.Context, text string) (piece Piece, rest string, err error) {
	return e.classifier.next(ctx, text)
}

// NextNow is like Next, but returns ErrLingers instead of waiting for the compilation of other statements.
func (e *Engine) NextNow(text string) (piece Piece, rest string, err error) {
	return e.classifier.nextNow(text)
}

// Next is Engine.Next for a statement in the transaction, whose changes of the schema it sees.
func (t *Transaction) Next(ctx context.Context, text string) (piece Piece, rest string, err error) {
	if sqltext.First(text).Is("pragma") { // SQLite executes some while it prepares them
		return t.engine.Next(ctx, text)
	}
	err = t.withWriter(ctx, func(_ context.Context, w *writer) error {
		piece, rest, err = w.users.classify(text)
		return err
	})
	return piece, rest, err
}

// classify prepares the first statement of text and returns the text after it.
func (p *preparer) classify(text string) (Piece, string, error) {
	stmt, rest, err := p.prepare(text)
	if err != nil {
		return Piece{}, "", err
	}
	if stmt == nil {
		return Piece{SQL: text, Class: Empty}, "", nil
	}
	defer p.done(stmt)
	piece := Piece{SQL: text[:len(text)-len(rest)], Class: classOf(text, stmt, &p.facts), Parameters: parameters(stmt),
		ForeignKeys: p.facts.foreignKeys, LegacyAlterTable: p.facts.legacyAlterTable, ChangesSchema: p.facts.schema,
		Vacuum: sqltext.First(text).Is("vacuum"), Columns: columns(stmt), IsExplain: stmt.IsExplain() != 0}
	if piece.Class == Write {
		piece.Optional = p.facts.optimize != 0
		piece.Scans = stmt.Scans() && !p.facts.uncacheable() && sqltext.ParseInsert(piece.SQL) == nil // which scans sqlite_sequence
		if refusal := p.facts.verdict(); refusal != nil {
			return Piece{}, "", refusal
		}
		if err := checkTokens(piece.SQL, maxWriteTokens, p.facts.version); err != nil {
			return Piece{}, "", err
		}
	}
	return piece, rest, nil
}

// classOf returns the class of a prepared statement. The result of sqlite3_stmt_readonly is not sufficient: it is true
// for DROP TRIGGER IF EXISTS if there is no such trigger on this node, and false for EXPLAIN INSERT. A statement
// without result columns is a write, except a PRAGMA that only reads.
func classOf(text string, stmt *sqlite.Stmt, f *facts) Class {
	switch {
	case stmt.IsExplain() != 0:
		return Read
	case sqltext.First(text).Is("pragma"):
		if f.pragma == pragmaReads {
			return Read
		}
		return Write
	case stmt.ColumnCount() == 0, !stmt.ReadOnly():
		return Write
	}
	return Read
}

// joinClose joins the errors of closing the parts of an Engine.
func joinClose(errs []error) error {
	if err := errors.Join(errs...); err != nil {
		return fmt.Errorf("closing the database: %w", err)
	}
	return nil
}
