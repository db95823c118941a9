package session

import (
	"context"
	"slices"
	"strings"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/node/fault"
	"github.com/rsqld/rsqld/db/internal/node/store"
	"github.com/rsqld/rsqld/db/sqltext"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// statements iterates over the statements in the texts of a request, and skips empty ones. It prepares a statement only
// when it is reached, because it may depend on the execution of earlier ones.
//
//	all := statements{in: engine, texts: request.Statements}
//	for all.next(ctx) {
//		use(all.piece)
//	}
//	return all.failed
type statements struct {
	in    store.Preparer
	texts []*sqlpb.Statement
	// of is the execution of the request, or nil if the statements are only examined.
	of *execution

	// piece is the current statement. text is the part of its text that begins with it, and rest the part after it.
	piece      model.Piece
	text, rest string
	// failed is the error that ended the iteration, or nil.
	failed *fault.Error

	begun   int // number of texts that were reached
	args    model.Arguments
	hasArgs bool // args belongs to the current text
}

// next advances to the next statement. It returns false at the end and after an error.
func (s *statements) next(ctx context.Context) bool {
	for {
		for s.rest == "" {
			if s.begun == len(s.texts) {
				return false
			}
			s.rest, s.hasArgs = s.texts[s.begun].Sql, false
			s.begun++
		}
		if ctx.Err() != nil {
			s.failed = fault.Ended(ctx)
			return false
		}
		var err error
		s.text = s.rest
		if s.piece, s.rest, err = s.in.Next(ctx, s.text); err != nil {
			s.failed = prepareError(ctx, s.index(), s.text, err)
			return false
		}
		if s.piece.Optional && s.of != nil && s.of.onlyReads() {
			s.piece.Class = model.Read
		}
		if s.piece.Class != model.Empty {
			return true
		}
	}
}

// index returns the position of the current text in the request.
func (s *statements) index() int { return s.begun - 1 }

// alone reports whether the current statement is the only one of the request.
func (s *statements) alone() bool {
	return len(s.texts) == 1 && len(s.text) == len(s.texts[0].Sql) && strings.TrimSpace(s.rest) == ""
}

// arguments returns the packed arguments of the current statement. It must be called once for each statement, or never.
func (s *statements) arguments() ([]byte, error) {
	if !s.hasArgs {
		s.args, s.hasArgs = model.NewArguments(s.texts[s.index()]), true
	}
	return s.args.Take(s.piece.Parameters, s.rest == "")
}

// statements returns an iterator over the statements of the request.
func (e *execution) statements() statements {
	return statements{in: e.session.engine, texts: e.request.Statements, of: e}
}

// onlyReads reports whether the role, the request or its transaction forbids writes.
func (e *execution) onlyReads() bool {
	_, pinned := e.session.tx.(*readOnlyTx)
	return pinned || e.mayWrite() != nil
}

// prepareErrorClasses are the classes of errors from preparing a text. None is final on a node whose log is behind: a
// later entry may create a table, raise a limit, or change the view or setting that caused the error.
var prepareErrorClasses = []sqlpb.Class{sqlpb.Class_CLASS_SQL, sqlpb.Class_CLASS_TOO_LARGE, sqlpb.Class_CLASS_DENIED}

// prepareError returns the error of a statement that was not prepared, because of its text or because ctx has ended.
func prepareError(ctx context.Context, statement int, text string, err error) *fault.Error {
	if ctx.Err() != nil {
		return fault.AtStatement(statement, text, fault.EndedIn(ctx, err))
	}
	failed := fault.AtStatement(statement, text, fault.FromEngine(err))
	failed.Unprepared = slices.Contains(prepareErrorClasses, failed.Class)
	return failed
}

// isSingleStatement reports whether a request contains at most one SQL statement.
func isSingleStatement(statements []*sqlpb.Statement) bool {
	if len(statements) > 1 {
		return false
	}
	_, rest := sqltext.Split(statements[0].Sql)
	return rest == ""
}
