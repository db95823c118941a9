package heal

import (
	"errors"
	"fmt"
	"io"

	"github.com/rsqld/rsqld/db/internal/engine"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/verdict"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/raft/replica"
	"github.com/rsqld/rsqld/raft/wal"
)

// Machine returns a state machine that applies entries with m, and calls resolve for a doubtful error. If that returns
// nil, it continues. waiting is engine.Set.Waiting.
func Machine(
	m raft.Snapshotter, resolve func(*engine.DoubtError) error, waiting func() map[model.DatabaseID]raft.Index,
) raft.Snapshotter {
	return judgedMachine{m, resolve, waiting}
}

type judgedMachine struct {
	raft.Snapshotter
	resolve func(*engine.DoubtError) error
	waiting func() map[model.DatabaseID]raft.Index
}

// Apply implements raft.Machine.
func (m judgedMachine) Apply(entries []raft.Entry) ([]raft.Result, error) {
	for {
		results, err := m.Snapshotter.Apply(entries)
		doubt, inDoubt := errors.AsType[*engine.DoubtError](err)
		if len(results) > 0 && (inDoubt || errors.Is(err, model.ErrUndecodable)) {
			return results, nil // their clients need not wait, and the next call meets the entry again
		}
		if inDoubt {
			err = m.resolve(doubt)
			if err == nil {
				continue
			}
		}
		return results, forReplica(err)
	}
}

// Restore implements raft.Snapshotter.
func (m judgedMachine) Restore(meta raft.SnapshotMeta, content io.ReaderAt) error {
	return forReplica(m.Snapshotter.Restore(meta, content))
}

// forReplica marks the errors of the databases that the replica must not take for faults of this node.
func forReplica(err error) error {
	switch {
	case errors.Is(err, verdict.ErrAwaited):
		return markedError{err, replica.ErrNeedsLeader}
	case errors.Is(err, model.ErrClosed):
		return markedError{err, replica.ErrClosed}
	}
	return err
}

// markedError is an error that also matches mark.
type markedError struct {
	error
	mark error
}

func (e markedError) Unwrap() []error { return []error{e.error, e.mark} }

// Durable implements raft.Snapshotter. The replica compacts its log up to the index, which therefore stays before the
// entries that waiting databases have skipped.
func (m judgedMachine) Durable() (raft.Base, error) {
	// A repair that ends meanwhile may not be synced, and a wait that begins meanwhile may be.
	before := m.waiting()
	base, err := m.Snapshotter.Durable()
	for _, waiting := range []map[model.DatabaseID]raft.Index{before, m.waiting()} {
		for _, first := range waiting {
			base.Applied.Index = min(base.Applied.Index, first-1)
		}
	}
	return base, err
}

// scanBytes is the number of bytes of the log that ReadVerdicts reads at once.
const scanBytes = 1 << 20

// ReadVerdicts gives the databases the verdicts in the part of a log that they have not applied.
func ReadVerdicts(log *wal.WAL, databases *engine.Set) error {
	first, last := log.Bounds()
	for next := max(first, databases.Applied()+1); next <= last; {
		entries, err := log.Entries(next, last, scanBytes)
		if err != nil {
			return fmt.Errorf("reading the entries that are not applied: %w", err)
		}
		databases.Verdicts().Stored(entries)
		next += raft.Index(len(entries))
	}
	return nil
}

// Log returns a log that tells a book of each verdict that it stores, and calls voted with each state of Raft.
func Log(log replica.Log, book *verdict.Book, voted func(raft.HardState)) replica.Log {
	return judgedLog{log, book, voted}
}

type judgedLog struct {
	replica.Log
	book  *verdict.Book
	voted func(raft.HardState)
}

func (l judgedLog) Append(writes ...*raft.Write) error {
	for _, w := range writes {
		l.book.Stored(w.Entries)
		l.voted(w.HardState)
	}
	return l.Log.Append(writes...)
}

func (l judgedLog) Compact(through raft.Index) error {
	l.book.Forget(through)
	return l.Log.Compact(through)
}
