package engine

import (
	"context"
	"errors"
	"fmt"
	"hash/maphash"

	"github.com/rsqld/rsqld/db/command/commandpb"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// A concurrent transaction lets others write between its statements. Before each statement and at its commit, it repeats its
// earlier statements on the current speculative state. If all have the results that the client has received, it could as well
// have begun now. Otherwise it has a conflict.

// ErrConflict ends a concurrent transaction whose statements would have other results now.
var ErrConflict = errors.New("another writer has changed what it has read")

// Repeating takes quadratic time. Therefore a concurrent transaction keeps the lock after maxRemembered statements, and after
// repeated work of maxRepeated. Each step of SQLite's virtual machine and each byte of a row counts 1, so this is about 1 ms.
const (
	maxRemembered = 16
	maxRepeated   = 32 << 10
)

// history contains the statements of a transaction with the hashes of their results.
type history struct {
	// isComplete reports whether statements contains all statements so far. Once it is false, none are remembered.
	isComplete bool
	statements []remembered
	// bytes is the size of the statements, and repeated the work of their repetitions.
	bytes, repeated int
	// origin is that of the first statement.
	origin origin
}

// remembered is a statement with the hash of its result.
type remembered struct {
	step *commandpb.Step
	// isRead reports that the step is not a part of the entry.
	isRead bool
	result uint64
}

// origin contains what must not change under a concurrent transaction, although its results may be the same: statements that
// failed to compile are not repeated, and reserved ids are safe only in the schema for which they were reserved.
type origin struct {
	generation    string
	execution     execution
	schemaVersion int64
}

func (e *Engine) origin() origin {
	return origin{e.Generation(), e.writer.state.execution, e.writer.state.schemaVersion}
}

// add remembers a statement.
func (h *history) add(r remembered) {
	if h.isComplete {
		h.statements = append(h.statements, r)
		h.bytes += r.step.SizeVT()
	}
}

// isLong reports whether repeating the statements takes too much time or memory.
func (h *history) isLong() bool {
	return len(h.statements) >= maxRemembered || h.repeated > maxRepeated || h.bytes > maxSmallBytes
}

// forget ends the history.
func (h *history) forget() { *h = history{} }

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
func (h *resultHash) Columns([]Column) error { return nil }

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
func (h *resultHash) ofWrite(w *writer, o stepOutcome, err error) uint64 {
	return mix(mix(h.ofRead(err), uint64(o.rowsAffected)), uint64(w.conn.LastInsertRowID()))
}

// repeat executes the statements of the history again, at no time before earliest. It returns ErrConflict if one has another
// result. After any other error it is not known.
func (h *history) repeat(w *writer, earliest int64) error {
	ticks := w.ticks
	defer func() { h.repeated += (w.ticks - ticks) * stepsPerCount }()
	for _, r := range h.statements {
		if r.step.GetStatement() == nil {
			if err := w.replay(r.step); err != nil {
				return err
			}
			continue
		}
		r.step.Time = max(r.step.Time, earliest)
		hash := newResultHash()
		result, err := r.repeat(w, hash)
		h.repeated += hash.bytes
		if err != nil && !deterministic(err) {
			return err
		}
		if _, isFatal := errors.AsType[*fatalError](err); isFatal || result != r.result {
			return ErrConflict
		}
	}
	return nil
}

// repeat executes a statement again, and returns the hash of its result and its error.
func (r remembered) repeat(w *writer, hash *resultHash) (uint64, error) {
	w.stepContext(r.step.Time, r.step.Seed)
	var packed []byte
	row := func(stmt *sqlite.Stmt) error {
		packed = appendRow(packed[:0], stmt, stmt.ColumnCount())
		return hash.Row(packed)
	}
	if r.isRead {
		err := w.repeatRead(r.step.GetStatement(), row)
		return hash.ofRead(err), err
	}
	got, err := w.replayStatement(r.step.GetStatement(), row)
	return hash.ofWrite(w, got, err), err
}

// repeatRead executes a read and calls row for each of its rows.
func (w *writer) repeatRead(s *sqlpb.Statement, row func(*sqlite.Stmt) error) error {
	defer w.conn.SetDeferForeignKeys(w.conn.DeferForeignKeys()) // see Transaction.run
	stmt, _, err := w.users.prepare(s.Sql)
	if err != nil {
		return err
	}
	defer w.users.done(stmt)
	if err := bind(stmt, s.Args); err != nil {
		return err
	}
	return drain(stmt, func() error { return row(stmt) })
}

// IsCommitted reports whether all results so far are those of committed rows. They are if no pending entry is under them, and if
// the transaction has only read, and its reads have the same results on a snapshot of the applied entries. IsCommitted does not
// wait. If it returns false, the caller can call AwaitEntries.
func (t *Transaction) IsCommitted() bool {
	if t.basis == nil {
		return true
	}
	if !t.history.isComplete || t.Writes() {
		return false
	}
	readers := t.engine.readers
	reader := readers.tryAcquire()
	if reader == nil {
		return false
	}
	// An error means that the snapshot does not help.
	return readers.run(reader, func() error { return t.compareReads(reader) }) == nil
}

// compareReads returns an error unless the reads of the history are short, and have the same results on one snapshot.
func (t *Transaction) compareReads(reader *reader) error {
	if len(t.history.statements) > 1 {
		if err := reader.exclusively(reader.users.holdSchema); err != nil {
			return err
		}
	}
	for _, r := range t.history.statements {
		if !r.isRead {
			continue // a savepoint
		}
		hash := newResultHash()
		q := newQuery(t.engine, context.Background(), t.values, hash)
		q.quick = true
		if _, err := q.finish(q.runOn(reader, r.step.GetStatement().Sql, r.step.GetStatement().Args)); err != nil {
			return err
		}
		if hash.ofRead(nil) != r.result {
			return ErrConflict
		}
	}
	return nil
}

// AwaitEntries waits until the pending entries under the results so far are applied. It also works after the end of the transaction.
// It returns the cause of ctx, or ErrOvertaken if other entries were applied or their fate is unknown.
func (t *Transaction) AwaitEntries(ctx context.Context) error {
	if t.basis == nil {
		return nil
	}
	select {
	case <-t.basis.done:
	case <-ctx.Done():
		return fmt.Errorf("waiting for the commits before the transaction: %w", context.Cause(ctx))
	}
	if t.basis.chain.Hash != t.base {
		return ErrOvertaken
	}
	t.basis = nil
	return nil
}
