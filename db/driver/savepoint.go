package driver

import (
	"context"
	"errors"
	"slices"

	"github.com/rsqld/rsqld/db/sqltext"
)

// ownsSavepoints reports whether a savepoint statement may begin or end a transaction. In a transaction that BEGIN began
// it cannot, and the node alone executes it.
func (c *Conn) ownsSavepoints() bool { return !c.tx.Exists() || c.tx.Savepoints().Open() }

func isSavepoint(statement string) bool {
	_, _, is := sqltext.ParseSavepoint(statement)
	return is
}

// savepoint executes a savepoint statement. Outside a transaction, SAVEPOINT begins one, and the release of this
// savepoint commits it.
func (c *Conn) savepoint(ctx context.Context, r Request, s sqltext.Savepoint) (*Results, error) {
	begins := !c.tx.Exists()
	if begins {
		if s.Verb != sqltext.SetSavepoint {
			return nil, sqlError("no such savepoint: " + s.Name)
		}
		if err := c.BeginTransaction(ctx, TxOptions{Level: r.Level}); err != nil {
			return nil, err
		}
	}
	results, err := c.execute(ctx, r)
	if err != nil && s.Verb == sqltext.RollbackTo && c.Transaction() == TxFailed && c.tx.Savepoints().Commits(release(s)) {
		// All changes are undone. An error would keep the program from the RELEASE, which reports it and ends the transaction.
		results, err = c.empty(), nil
	}
	if err != nil {
		if begins {
			err = errors.Join(err, c.Rollback(ctx))
		}
		return nil, err
	}
	c.tx.MoveSavepoint(r.SQL)
	return results, nil
}

func release(s sqltext.Savepoint) string { return "RELEASE " + sqltext.QuoteName(s.Name) }

// executeNested executes a request that may move inner savepoints among other statements. If one of them has the name
// of the outermost, its RELEASE must not commit, so the driver follows the statements that have succeeded.
func (c *Conn) executeNested(ctx context.Context, r Request) (*Results, error) {
	results, err := c.execute(ctx, r)
	if err != nil || !c.tx.Savepoints().Open() || r.all(func(text string) bool { return c.parts(text) == nil }) {
		return results, err
	}
	var statements []string
	for _, text := range r.texts() {
		statements = slices.AppendSeq(statements, sqltext.Statements(text.SQL))
	}
	results.buffer()
	if results.succeeded < len(statements) {
		statements = statements[:results.succeeded]
		if r.Atomic {
			statements = lasting(statements)
		}
	}
	for _, statement := range statements {
		if c.tx.Savepoints().Open() { // otherwise an error has ended the transaction
			c.tx.MoveSavepoint(statement)
		}
	}
	return results, nil
}

// lasting returns the statements of an atomic request that a later error does not undo: all up to the last one that
// releases a savepoint from before the request, or rolls back to one.
func lasting(statements []string) (kept []string) {
	var own sqltext.Nesting
	for i, statement := range statements {
		if s, _, is := sqltext.ParseSavepoint(statement); is && s.Verb != sqltext.SetSavepoint {
			without := own
			if without.Add(release(s)); without == own {
				kept, own = statements[:i+1], sqltext.Nesting{}
			}
		}
		own.Add(statement)
	}
	return kept
}
