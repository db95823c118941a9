package engine

import (
	"errors"
	"fmt"
	"os"

	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/raft/wal"
)

// SnapshotSize returns the size in bytes that a snapshot would have now. fits reports whether the disk has space for it.
func (e *Engine) SnapshotSize() (bytes int64, fits bool, err error) {
	e.connecting.RLock()
	defer e.connecting.RUnlock()
	if e.closed.Load() {
		return 0, false, ErrClosed
	}
	conn, err := e.generation.Load().open(e.reserved(sqlite.CheckpointOptions()))
	if err != nil {
		return 0, false, fmt.Errorf("opening the database to read its size: %w", err)
	}
	bytes, err = databaseSize(conn)
	bytes += e.Upload().Have
	return bytes, e.roomFor(bytes) == nil, errors.Join(err, conn.Close())
}

const errRowsDropped interruption = "this node replaces its database by a snapshot: connect to another node"

// DropRows makes room for a snapshot. It replaces the database by a generation that has the same position in the log, members,
// users and settings, but none of the users' tables. That generation is quarantined because of why. DropRows changes nothing
// if an entry after through is applied, because the caller has checked only that others have the entries up to there.
//
// note must durably record that the generation with this name is quarantined. It is called before the generation becomes the
// current one, so after a crash there is either the whole database or one that is known to lack its rows. The quarantine
// begins when note has succeeded, even if DropRows then fails.
func (e *Engine) DropRows(through raft.Index, why error, note func(generation string) error) error {
	e.evict()
	defer e.applying.Unlock()
	if err := e.reopen(); err != nil {
		return err
	}
	if applied := e.Applied(); applied > through {
		return fmt.Errorf("this node has meanwhile applied the entries up to %d", applied)
	}
	next := e.generation.Load().next()
	hollow, err := e.createHollow(next)
	if err == nil {
		err = note(next.name())
	}
	if err != nil {
		return errors.Join(fmt.Errorf("creating a database without rows: %w", err), os.RemoveAll(next.path()))
	}
	refusal := fmt.Errorf("%w: %w", ErrQuarantined, why)
	e.quarantined.Store(&refusal)
	if err := next.commit(wal.OS()); err != nil {
		// The pointer may name next, which the next snapshot would overwrite.
		return errors.Join(err, e.generation.Load().commit(wal.OS()))
	}
	return e.alone(errRowsDropped, func() error { // an open file would keep its space
		err := e.writer.conn.Config(sqlite.ConfigNoCheckpointOnClose, true)
		e.switchTo(next, hollow)
		return err
	})
}

// createHollow creates the file of a generation that contains only the state of the cluster.
func (e *Engine) createHollow(g generation) (*state, error) {
	if err := errors.Join(os.RemoveAll(g.path()), g.begin()); err != nil {
		return nil, err
	}
	w, err := e.openWriter(g, true)
	if err != nil {
		return nil, err
	}
	err = w.beginAs(e.writer, clusterTables)
	if err == nil {
		err = errors.Join(w.commit(), w.load())
	}
	if err == nil {
		err = w.emptyLog(0) // only the database file is synced
	}
	return &w.state, errors.Join(err, w.finish(), w.close())
}
