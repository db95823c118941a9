package session

import (
	"context"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/txn"
	"github.com/rsqld/rsqld/db/internal/node/fault"
	"github.com/rsqld/rsqld/db/internal/node/store"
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

func (t *localTx) broken() bool { return t.tx.Err() != nil }

func (t *localTx) abort(why error) { t.tx.Abort(why) }

func (t *localTx) rollback(ctx context.Context, _ *sqlpb.Rollback) (raft.Index, *fault.Error) {
	failed := t.tx.Rollback(ctx, errRolledBack)
	return t.tx.Seen(), failed
}

func (t *localTx) prepare(ctx context.Context, id uint64, text string) *sqlpb.ServerFrame {
	var first *model.Piece
	checked, failed := t.tx.Prepare(ctx, func(in store.Preparer) (failed *fault.Error) {
		first, failed = checkText(ctx, in, text)
		return failed
	})
	if !checked {
		return t.session.prepareOutside(ctx, id, text)
	}
	if err := t.tx.Err(); err != nil && failed != nil {
		// The text is not at fault. A client that took the loss for an SQL error would skip the statement and commit.
		failed = mustRollBack(store.AfterRollbackError(err))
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
	if err := t.tx.Err(); err != nil {
		return mustRollBack(store.AfterRollbackError(err))
	}
	failed := t.tx.Run(ctx, store.Request{
		Statements:  e.request.Statements,
		Atomic:      e.request.Atomic && !isSingleStatement(e.request.Statements),
		ReadOnly:    e.request.ReadOnly,
		Provisional: t.provisional && acceptsProvisional(e.level),
	}, txSink{e})
	if failed != nil {
		e.sendPending() // the results of earlier statements remain valid
		if t.tx.RolledBack() && failed.Class == sqlpb.Class_CLASS_SQL {
			t.session.endTransaction(errRolledBack)
		}
		return failed
	}
	if e.last == nil { // only comments
		return e.finish(&sqlpb.Done{Index: uint64(t.tx.Seen())})
	}
	return nil
}

// acceptsProvisional reports whether a level permits results that only the end of the transaction confirms.
func acceptsProvisional(level sqlpb.Level) bool {
	return level != sqlpb.Level_LEVEL_LINEARIZABLE && level != sqlpb.Level_LEVEL_STRONG
}

// txSink sends the results of a localTx as frames. It implements store.Sink.
type txSink struct{ e *execution }

func (s txSink) SetValues(values *model.SessionValues) { s.e.values = values }

func (s txSink) Next() *fault.Error { return s.e.sendPending() }

func (s txSink) Done(done *sqlpb.Done) *fault.Error { return s.e.finish(done) }

// Rows ends with ctx only for a read, because the rows of a write cannot be left out.
func (s txSink) Rows(ctx context.Context, r txn.StepResult, progress func()) *fault.Error {
	out := &s.e.out
	err := out.Columns(r.Columns)
	if err == nil {
		err = r.Rows.Each(func(row []byte) error {
			if err := out.Row(row); err != nil || out.rows.Count > 0 {
				return err
			}
			progress()
			if r.Wrote {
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
