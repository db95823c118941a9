package txn

import (
	"hash/maphash"

	"github.com/rsqld/rsqld/db/internal/engine/autokey"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/writer"
)

// readSet contains the statements of a transaction, reads and writes, with the hashes of their results. A validation
// compares with them.
type readSet struct {
	// isComplete reports whether statements contains all statements so far. Once it is false, none are added.
	isComplete bool
	statements []observed
	// bytes is the size of the statements.
	bytes int
	// work is the cost of the last replay, in the units of maxReplayWork.
	work int
}

// observed is a statement with the hash of its result.
type observed struct {
	autokey.Executed
	result uint64
	// isFailedCommit marks a COMMIT that a deferred foreign key has refused. It has no step.
	isFailedCommit bool
	// watched is nil unless a replay may skip the statement, see skip.go.
	watched *watchedRead
	// trees are those of a write, and before contains the values of the session with which it has begun. Shortcuts need
	// both.
	trees  trees
	before model.SessionValues
}

// add remembers a statement.
func (s *readSet) add(o observed) {
	if s.isComplete {
		s.statements = append(s.statements, o)
		s.bytes += o.SizeVT()
	}
}

// measureReplay counts the work of a replay of so many statements, until end is called.
func (s *readSet) measureReplay(w *writer.Writer, statements int) (end func()) {
	before := w.AllSteps()
	s.work = statements * statementWork
	return func() { s.work += w.AllSteps() - before }
}

// resultHash hashes the result of a statement. A nil pointer hashes nothing.
type resultHash struct {
	hash maphash.Hash
	// bytes is the size of the rows.
	bytes int
}

var resultSeed = maphash.MakeSeed()

func newResultHash() *resultHash {
	h := new(resultHash)
	h.hash.SetSeed(resultSeed)
	return h
}

// Columns implements Sink. They depend only on the schema.
func (h *resultHash) Columns([]model.Column) error { return nil }

// Row implements Sink.
func (h *resultHash) Row(packed []byte) error {
	if h != nil {
		h.bytes += len(packed)
		_, _ = h.hash.Write(packed) // it never fails
	}
	return nil
}

// ofRead returns the hash of a read that has ended with err.
func (h *resultHash) ofRead(err error) uint64 {
	if h == nil {
		return 0
	}
	if err != nil {
		_, _ = h.hash.WriteString(err.Error()) // it never fails
	}
	return h.hash.Sum64()
}

// ofWrite returns the hash of a write that has just ended. A failed one can change the last rowid too.
func (h *resultHash) ofWrite(w *writer.Writer, o writer.StepOutcome, err error) uint64 {
	return model.Mix(model.Mix(h.ofRead(err), uint64(o.RowsAffected)), uint64(w.Conn.LastInsertRowID()))
}
