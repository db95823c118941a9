package session

import (
	"context"
	"strings"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/read"
	"github.com/rsqld/rsqld/db/internal/node/fault"
	"github.com/rsqld/rsqld/db/sqltext"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// readOnlyTx is a transaction that reads one snapshot of this node.
type readOnlyTx struct {
	session    *Session
	pin        *read.Pin
	savepoints savepointNames
}

func (t *readOnlyTx) writes() bool { return false }

func (t *readOnlyTx) broken() bool { return false }

func (t *readOnlyTx) abort(error) { t.session.server.closePin(t.pin) }

func (t *readOnlyTx) rollback(context.Context, *sqlpb.Rollback) (raft.Index, *fault.Error) {
	index := t.pin.Index()
	t.abort(errRolledBack)
	return index, nil
}

func (t *readOnlyTx) prepare(ctx context.Context, id uint64, text string) *sqlpb.ServerFrame {
	return t.session.prepareOutside(ctx, id, text)
}

func (t *readOnlyTx) commit(context.Context, *sqlpb.Commit) (raft.Index, *fault.Error) {
	return t.pin.Index(), nil
}

// Next implements store.Preparer. It also accepts savepoint statements, which a reader of the engine refuses.
func (t *readOnlyTx) Next(ctx context.Context, text string) (model.Piece, string, error) {
	if _, rest, is := sqltext.ParseSavepoint(text); is {
		return model.Piece{SQL: strings.TrimSuffix(text, rest), Class: model.Read}, sqltext.Skip(rest), nil
	}
	return t.session.engine.Next(ctx, text)
}

func (t *readOnlyTx) run(ctx context.Context, e *execution) *fault.Error {
	all := e.statements()
	all.in = t
	for all.next(ctx) {
		if failed := t.runStatement(ctx, e, &all); failed != nil {
			all.failed = fault.AtStatement(all.index(), all.piece.SQL, failed)
			break
		}
	}
	if all.failed != nil {
		e.sendPending() // the client must learn which savepoints have moved
	} else if e.last == nil { // only comments
		return e.finish(&sqlpb.Done{Index: uint64(t.pin.Index())})
	}
	return all.failed
}

func (t *readOnlyTx) runStatement(ctx context.Context, e *execution, all *statements) *fault.Error {
	if all.piece.Class == model.Write {
		if refused := t.session.MayWrite(); refused != nil && refused.Retry == sqlpb.Retry_RETRY_SAME {
			return refused // only this learner has made the transaction read-only
		}
		return fault.ReadOnly("the transaction is read-only")
	}
	row, err := all.arguments()
	if err != nil {
		return fault.FromEngine(err)
	}
	if s, _, is := sqltext.ParseSavepoint(all.piece.SQL); is {
		if failed := t.savepoints.move(s); failed != nil {
			return failed
		}
		return e.finish(&sqlpb.Done{Index: uint64(t.pin.Index())})
	}
	if all.piece.LegacyAlterTable != nil || all.piece.Switches.Any() {
		values := t.pin.Session().AfterInTransaction(all.piece)
		t.pin.SetSession(values)
		e.values = &values
	}
	e.endDeferral(t.pin.Session())
	return e.readOn(ctx, t.pin, all.piece.SQL, row)
}

// takePin takes a snapshot of the entries that this node has applied. The caller releases it with closePin.
func (b *binding) takePin(ctx context.Context, values model.SessionValues) (*read.Pin, *fault.Error) {
	pin, err := b.engine.Pin(ctx, values)
	switch {
	case err == nil:
		return pin, nil
	case ctx.Err() != nil:
		return nil, fault.EndedIn(ctx, err)
	}
	return nil, fault.FromEngine(err)
}

// closePin releases a snapshot. pin may be nil.
func (sv *Server) closePin(pin *read.Pin) {
	if pin == nil {
		return
	}
	if err := pin.Close(); err != nil {
		sv.log.Warn("releasing a snapshot", "node", sv.self.Node, "err", err)
	}
}
