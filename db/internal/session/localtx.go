package session

import (
	"context"
	"errors"
	"fmt"

	"github.com/rsqld/rsqld/db/engine"
	"github.com/rsqld/rsqld/db/internal/fault"
	"github.com/rsqld/rsqld/db/internal/store"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// localTx is a read-write transaction on this node, which is the leader.
type localTx struct {
	session *Session
	tx      *store.Tx
	// provisional reports that the client accepts provisional results.
	provisional bool
}

func (t *localTx) writes() bool { return true }

func (t *localTx) broken() bool { return t.tx.Body.Err() != nil }

func (t *localTx) abort(why error) {
	t.tx.Kill(why)
	t.tx.Leave()
}

func (t *localTx) rollback(ctx context.Context, _ *sqlpb.Rollback) (raft.Index, *fault.Error) {
	failed := t.tx.Rollback(ctx, errRolledBack)
	return t.tx.Seen(), failed
}

func (t *localTx) prepare(ctx context.Context, id uint64, text string) *sqlpb.ServerFrame {
	if !t.tx.Body.KeepsLock() { // it has not changed the schema
		return t.session.prepareOutside(ctx, id, text)
	}
	defer t.tx.Work()()
	first, failed := checkText(ctx, t.tx.Body, text)
	if failed != nil {
		failed = t.tx.ConfirmError(ctx, failed)
	}
	return t.session.Answer(id)(description(first), failed)
}

func (t *localTx) commit(ctx context.Context, c *sqlpb.Commit) (raft.Index, *fault.Error) {
	return t.session.commitAtLeader(ctx, c, func(raft.ID) (raft.Index, *fault.Error) {
		index, failed := t.tx.Commit(ctx, c.Seq)
		if !t.broken() {
			t.session.open(t)
			failed.Index = t.tx.Seen() // of the rows that violate a foreign key
		}
		return index, failed
	})
}

func (t *localTx) run(ctx context.Context, e *execution) *fault.Error {
	if err := t.tx.Body.Err(); err != nil {
		return mustRollBack(store.AfterRollbackError(err))
	}
	defer t.tx.Work()()
	if failed := t.tx.Enter(ctx); failed != nil {
		return failed
	}
	defer t.tx.Leave()
	if failed := t.runTexts(ctx, e); failed != nil {
		t.tx.Rest()     // the client may not read
		e.sendPending() // the results of earlier statements remain valid
		if t.tx.Body.RolledBack() && failed.Class == sqlpb.Class_CLASS_SQL {
			t.session.endTransaction(errRolledBack)
		}
		failed.Index = t.tx.Seen() // the error, or the rows before it, may show new entries
		return failed
	}
	if e.last == nil { // only comments
		return e.finish(&sqlpb.Done{Index: uint64(t.tx.Seen())})
	}
	return nil
}

// runTexts executes the statements of a request one after another. If the request is atomic and one of them fails,
// it undoes all of them.
func (t *localTx) runTexts(ctx context.Context, e *execution) (failed *fault.Error) {
	together := e.request.Atomic && !isSingleStatement(e.request.Statements)
	if together {
		if err := t.tx.Body.Savepoint(ctx); err != nil {
			return statementError(err)
		}
		defer func() { failed = t.tx.EndRequest(ctx, failed) }()
	}
	for i, statement := range e.request.Statements {
		text, args := statement.Sql, engine.NewArguments(statement)
		for text != "" {
			before := text
			if text, failed = t.runStatement(ctx, e, text, &args, !together && i == len(e.request.Statements)-1); failed != nil {
				return fault.AtStatement(i, before, failed)
			}
		}
	}
	return nil
}

// runStatement executes the first statement of a text in the transaction, sends its result and returns the rest of the
// text. If isLast is set, the request needs no lock after this text, so that others do not wait while the result is confirmed and sent.
func (t *localTx) runStatement(ctx context.Context, e *execution, text string, args *engine.Arguments, isLast bool) (rest string, failed *fault.Error) {
	options, failed := e.session.store.StepOptions()
	if failed != nil {
		return "", failed
	}
	options.ReadOnly = e.request.ReadOnly
	r, rest, err := t.tx.Body.Run(ctx, options, text, args)
	if r.Session != nil {
		e.values = r.Session
	}
	if isLast && rest == "" {
		t.tx.Leave()
	}
	if err != nil {
		return "", t.tx.ConfirmError(ctx, statementError(err))
	}
	if r.Empty {
		return rest, nil
	}
	defer e.closeRows(r)
	if failed := t.tx.Disclose(ctx, r, t.provisional && acceptsProvisional(e.level)); failed != nil {
		return "", failed
	}
	t.tx.Rest() // the client may not read
	defer t.tx.Resume()
	if failed := e.sendPending(); failed != nil {
		return "", failed
	}
	if r.Columns != nil {
		if failed := t.sendRows(ctx, &e.out, r); failed != nil && r.Wrote {
			// The statement cannot be undone alone, and its client must not commit changes whose rows it has lost.
			t.tx.Kill(fmt.Errorf("sending the rows of a write: %s", failed.Message))
			return "", failed.WholeTransaction()
		} else if failed != nil {
			return "", failed
		}
	}
	done := &sqlpb.Done{RowsAffected: r.RowsAffected, LastInsertId: r.LastInsertID, Index: uint64(t.tx.Seen()), Wrote: r.Wrote}
	return rest, e.finish(done)
}

// acceptsProvisional reports whether a level permits results that only the end of the transaction confirms.
func acceptsProvisional(level sqlpb.Level) bool {
	return level != sqlpb.Level_LEVEL_LINEARIZABLE && level != sqlpb.Level_LEVEL_STRONG
}

// statementError converts the error of a statement in a transaction.
func statementError(err error) *fault.Error {
	if errors.Is(err, engine.ErrTransactionOver) {
		return store.RolledBackError(err)
	}
	if errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded) {
		return fault.Interrupted(err.Error())
	}
	if errors.Is(err, engine.ErrNotRead) {
		return fault.ReadOnly("the request was sent as read-only")
	}
	return fault.FromEngine(err)
}

// sendRows sends the rows of a statement. The transaction is idle since the last frame that the client has accepted. The end of
// ctx ends only a read, because the rows of a write cannot be left out.
func (t *localTx) sendRows(ctx context.Context, out *Output, r engine.StepResult) *fault.Error {
	err := out.Columns(r.Columns)
	if err == nil {
		err = r.Rows.Each(func(row []byte) error {
			if err := out.Row(row); err != nil || out.rows.Count > 0 {
				return err
			}
			if t.tx.Rest(); r.Wrote {
				return nil
			}
			return ctx.Err()
		})
	}
	switch {
	case out.Err != nil:
		return out.Err
	case err != nil && err == ctx.Err():
		return fault.Ended(ctx)
	case err != nil:
		return fault.FromEngine(err)
	}
	if out.Flush(false) != nil {
		return out.Err
	}
	return nil
}

// closeRows removes the rows of a statement in a transaction, if it has any.
func (e *execution) closeRows(r engine.StepResult) {
	if r.Rows == nil {
		return
	}
	if err := r.Rows.Close(); err != nil {
		e.server.log.Warn("removing the rows of a statement", "node", e.server.self.Node, "err", err)
	}
}
