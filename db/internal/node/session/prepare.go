package session

import (
	"context"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/node/cluster"
	"github.com/rsqld/rsqld/db/internal/node/fault"
	"github.com/rsqld/rsqld/db/internal/node/store"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// Prepare implements the verb that checks whether a text can be executed, and describes its first statement. It checks
// the statements up to the first write, because later ones may depend on it. In a transaction that has begun to write, the
// leader checks the text, because only that node has the transaction's changes.
func (s *Session) Prepare(ctx context.Context, id uint64, text string) *sqlpb.ServerFrame {
	if s.tx != nil {
		return s.tx.prepare(ctx, id, text)
	}
	return s.prepareOutside(ctx, id, text)
}

// prepareOutside is prepare without the changes of a transaction.
func (s *Session) prepareOutside(ctx context.Context, id uint64, text string) *sqlpb.ServerFrame {
	answer := func(first *model.Piece, failed *fault.Error) *sqlpb.ServerFrame {
		return s.Answer(id)(description(first), failed)
	}
	first, failed := checkText(ctx, s.engine, text)
	switch {
	case failed == nil:
		return answer(first, nil)
	case s.Relayed:
		if behind := s.server.cluster.CatchUp(ctx); behind != nil {
			return answer(nil, behind)
		}
		return answer(checkText(ctx, s.engine, text))
	}
	// This node may be behind, so the leader decides if there is one.
	var last *sqlpb.ServerFrame
	held := s.AtLeader(ctx, func(leader raft.ID, _ raft.Term) *fault.Error {
		if leader == s.server.self.Node {
			if behind := s.server.cluster.CatchUp(ctx); behind != nil {
				return behind
			}
			last = answer(checkText(ctx, s.engine, text))
			return nil
		}
		call := relayCall{session: s, id: id, frame: cluster.ControlFrame(id, "prepare", text)}
		failed := call.run(ctx, leader)
		last = call.last
		return failed
	})
	switch {
	case held == nil:
		return last
	case held.NotExecuted():
		return answer(nil, failed)
	}
	return fault.Frame(id, held)
}

// checkText returns the first statement of a text, or nil if the text has none. It returns an error if a statement
// cannot be prepared. It does not check statements after the first write.
func checkText(ctx context.Context, in store.Preparer, text string) (first *model.Piece, failed *fault.Error) {
	all := statements{in: in, texts: []*sqlpb.Statement{{Sql: text}}}
	for all.next(ctx) {
		if first == nil {
			first = new(all.piece)
		}
		if all.piece.Class == model.Write {
			break
		}
	}
	if all.failed != nil {
		return nil, all.failed
	}
	return first, nil
}

// description returns the class, parameters and columns of a statement, which may be nil.
func description(p *model.Piece) *Table {
	t := &Table{Columns: []string{"kind", "name", "type"}}
	if p == nil {
		return t
	}
	class := p.Class.String()
	if p.IsExplain {
		class = "explain"
	}
	t.Rows = append(t.Rows, []any{"statement", class, ""})
	for _, name := range p.Parameters {
		t.Rows = append(t.Rows, []any{"parameter", name, ""})
	}
	for _, c := range p.Columns {
		t.Rows = append(t.Rows, []any{"column", c.Name, c.DeclaredType})
	}
	return t
}
