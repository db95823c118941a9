package driver

import (
	"context"
	"errors"

	"github.com/rsqld/rsqld/db/sqltext"
)

// ownsSavepoints reports whether a savepoint statement may begin or end a transaction. In a transaction that BEGIN began
// it cannot, and the node alone executes it.
func (c *Conn) ownsSavepoints() bool { return c.tx.state == TxNone || c.tx.savepoints != nil }

// savepoint executes a savepoint statement. Outside a transaction, SAVEPOINT begins one, and the release of this
// savepoint commits it.
func (c *Conn) savepoint(ctx context.Context, r Request, s sqltext.Savepoint) (*Results, error) {
	begins := c.tx.state == TxNone
	if begins {
		if s.Verb != sqltext.SetSavepoint {
			return nil, sqlError("no such savepoint: " + s.Name)
		}
		if err := c.BeginTransaction(ctx, TxOptions{Level: r.Level}); err != nil {
			return nil, err
		}
	}
	names := c.tx.savepoints
	at := len(names) - 1
	for at >= 0 && sqltext.FoldName(names[at]) != sqltext.FoldName(s.Name) {
		at--
	}
	if s.Verb == sqltext.ReleaseSavepoint && at == 0 {
		if err := c.Commit(ctx); err != nil {
			return nil, err
		}
		return c.empty(), nil
	}
	results, err := c.execute(ctx, r)
	if err != nil && s.Verb == sqltext.RollbackTo && at == 0 && c.Transaction() == TxFailed {
		// All changes are undone. An error would keep the program from the RELEASE, which reports it and ends the transaction.
		results, err = c.empty(), nil
	}
	if err != nil {
		if begins {
			err = errors.Join(err, c.Rollback(ctx))
		}
		return nil, err
	}
	switch s.Verb {
	case sqltext.SetSavepoint:
		c.tx.savepoints = append(names, s.Name)
	case sqltext.ReleaseSavepoint:
		c.tx.savepoints = names[:at]
	case sqltext.RollbackTo:
		c.tx.savepoints = names[:at+1]
	}
	return results, nil
}
