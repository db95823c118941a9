package db

import (
	"context"

	"github.com/rsqld/rsqld/db/engine"
	"github.com/rsqld/rsqld/db/internal/cluster"
	"github.com/rsqld/rsqld/db/internal/fault"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// prepare implements the verb that checks whether a text can be executed, and describes its first statement. It checks
// the statements up to the first write, because later ones may depend on it. In a transaction that has begun to write, the
// leader checks the text, because only that node has the transaction's changes.
func (s *session) prepare(ctx context.Context, id uint64, args []string) *sqlpb.ServerFrame {
	answer := func(first *engine.Piece, failed *fault.Error) *sqlpb.ServerFrame {
		return s.answer(id)(description(first), failed)
	}
	call := relayCall{session: s, id: id, frame: cluster.ControlFrame(id, "prepare", args...)}
	if o := s.opened; o != nil && o.local != nil {
		defer o.local.Work()()
		return answer(checkText(ctx, o.local.Body, args[0]))
	} else if o != nil && o.remote != nil {
		call.only = o.remote
		if failed := call.run(ctx, o.remote.leader); failed != nil {
			return answer(nil, failed)
		}
		return call.last
	}
	first, failed := checkText(ctx, s.node.engine, args[0])
	switch {
	case failed == nil:
		return answer(first, nil)
	case s.relayed:
		if behind := s.node.cluster.CatchUp(ctx); behind != nil {
			return answer(nil, behind)
		}
		return answer(checkText(ctx, s.node.engine, args[0]))
	}
	// This node may be behind, so the leader decides if there is one.
	var last *sqlpb.ServerFrame
	held := s.hold(ctx, func(leader raft.ID, _ raft.Term) *fault.Error {
		if leader == s.node.self.Node {
			if behind := s.node.cluster.CatchUp(ctx); behind != nil {
				return behind
			}
			last = answer(checkText(ctx, s.node.engine, args[0]))
			return nil
		}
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
// cannot be prepared by in, which is the engine or a transaction. It does not check statements after the first write.
func checkText(ctx context.Context, in interface {
	Next(context.Context, string) (engine.Piece, string, error)
}, text string) (first *engine.Piece, failed *fault.Error) {
	for text != "" {
		piece, rest, err := in.Next(ctx, text)
		if err != nil {
			return nil, prepareError(ctx, 0, text, err)
		}
		if first == nil && piece.Class != engine.Empty {
			first = &piece
		}
		if piece.Class == engine.Write {
			break
		}
		text = rest
	}
	return first, nil
}

// description returns the class, parameters and columns of a statement, which may be nil.
func description(p *engine.Piece) *table {
	t := &table{columns: []string{"kind", "name", "type"}}
	if p == nil {
		return t
	}
	class := p.Class.String()
	if p.IsExplain {
		class = "explain"
	}
	t.rows = append(t.rows, []any{"statement", class, ""})
	for _, name := range p.Parameters {
		t.rows = append(t.rows, []any{"parameter", name, ""})
	}
	for _, c := range p.Columns {
		t.rows = append(t.rows, []any{"column", c.Name, c.DeclaredType})
	}
	return t
}
