package engine

import (
	"context"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/read"
)

// Classify splits a text into statements and classifies them, up to the first write. The statements after a write may
// need tables that it creates, so they cannot be prepared yet. In this case the last piece is a Write. Its SQL is the
// rest of the text, and its Parameters are those of the first statement of the rest.
//
// The error is a *PolicyError if every node rejects the statement, and otherwise an error of SQLite. A statement that
// cannot be prepared here ("no such table") may be valid on a node that has applied more entries.
//
// The class does not depend on whether a statement returns rows: INSERT … RETURNING is a write.
func (e *Engine) Classify(ctx context.Context, text string) ([]model.Piece, error) {
	var pieces []model.Piece
	for {
		piece, rest, err := e.Next(ctx, text)
		if err != nil {
			return pieces, err
		}
		if piece.Class == model.Write {
			piece.SQL = text
		}
		pieces = append(pieces, piece)
		if piece.Class == model.Write || rest == "" {
			return pieces, nil
		}
		text = rest
	}
}

// Next returns the first statement of a text and the text after it, which is empty if it contains only comments and
// semicolons. Errors are those of Classify, or the cause if ctx ends.
func (e *Engine) Next(ctx context.Context, text string) (piece model.Piece, rest string, err error) {
	return e.reads.Next(ctx, text)
}

// NextNow is like Next, but returns ErrLingers instead of waiting for the compilation of other statements.
func (e *Engine) NextNow(text string) (piece model.Piece, rest string, err error) {
	return e.reads.NextNow(text)
}

// Query executes a read statement of a session on a snapshot of the database and passes its rows to the sink. args is a
// packed row with the values of its parameters, see [model.Arguments.Take]. If ctx ends or after
// [Engine.ReaderTimeout], the read ends with the cause. Its snapshot is then released, even if the sink still blocks. A
// statement that writes is not executed and returns ErrNotRead.
func (e *Engine) Query(
	ctx context.Context, v model.SessionValues, text string, args []byte, sink read.Sink,
) (read.QueryDone, error) {
	return e.reads.Query(ctx, v, text, args, sink)
}

// Quick is like Query for short reads. It never waits and therefore needs no context. It returns ErrLingers if the read
// would wait for a reader, takes more than 1,000 steps of SQLite's virtual machine, or returns more than
// 32 KiB of rows, or if a recent read of its text has. The caller then calls Query. After an error no rows were passed
// to the sink, unless the error comes from the sink.
func (e *Engine) Quick(v model.SessionValues, text string, args []byte, sink read.Sink) (read.QueryDone, error) {
	return e.reads.Quick(v, text, args, sink)
}

// Pin creates a snapshot of the database for a session. The caller must close it. It is released automatically after
// Engine.ReaderTimeout. ctx limits only the wait for a reader.
func (e *Engine) Pin(ctx context.Context, v model.SessionValues) (*read.Pin, error) {
	return e.reads.Pin(ctx, v)
}

// Reads returns the pool of the readers. It is for the internal packages of rsqld.
func (e *Engine) Reads() *read.Pool { return e.reads }
