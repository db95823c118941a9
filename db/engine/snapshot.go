package engine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/raft/wal"
	"github.com/rsqld/rsqld/snapshot"
)

// Snapshot implements raft.Snapshotter. It returns a *snapshot.Image. Reads and entries are executed meanwhile. The
// speed is limited, so that others can use the disk, and Config.ReaderTimeout does not apply. Snapshot returns an error
// if the engine is closed meanwhile.
func (e *Engine) Snapshot() (raft.SnapshotReader, error) {
	e.connecting.RLock()
	defer e.connecting.RUnlock()
	if e.closed.Load() {
		return nil, ErrClosed
	}
	if err := cmp.Or(e.Quarantined(), e.Damage()); err != nil {
		return nil, err
	}
	g, s := e.generation.Load(), new(state)
	conn, err := g.open(e.reserved(sqlite.CheckpointOptions()))
	if err != nil {
		return nil, fmt.Errorf("opening the database for a snapshot: %w", err)
	}
	image, err := snapshot.Take(e.lifetime.Load(), conn, e.config.SnapshotDir, e.Cluster(), func() (raft.Base, error) {
		size, err := databaseSize(conn)
		if err = errors.Join(err, e.roomFor(size), s.loadMeta(conn), s.loadUpload(conn)); s.hasCatalog() {
			err = errNeedsSet
		}
		return s.base, err
	})
	if err == nil && s.upload.First != 0 {
		err = e.appendUpload(image, g, s.upload)
	}
	if err := errors.Join(err, conn.Close()); err != nil {
		if image != nil {
			err = errors.Join(err, image.Close())
		}
		return nil, err
	}
	return image, nil
}

// Gather adds pages of the current database to a snapshot that is being received, so that they need not be transferred
// (snapshot.Incoming.Gather). Entries are applied meanwhile. The pages are verified, so the database may be damaged or
// have diverged. Gather ends when ctx ends or the engine is closed.
func (e *Engine) Gather(ctx context.Context, in *snapshot.Incoming) error {
	e.connecting.RLock()
	defer e.connecting.RUnlock()
	if e.closed.Load() {
		return ErrClosed
	}
	ctx, cancel := e.within(ctx)
	defer cancel()
	conn, err := e.generation.Load().open(e.reserved(sqlite.CheckpointOptions()))
	if err != nil {
		return fmt.Errorf("opening the database to complete a snapshot: %w", err)
	}
	return errors.Join(in.Gather(ctx, conn), conn.Close())
}

// mover is content that can be renamed instead of copied, for example a *snapshot.Incoming.
type mover interface{ MoveTo(path string) error }

// Restore implements raft.Snapshotter. The content becomes a new generation, which is checked and synced before it
// becomes the current one. After a crash, either the old or the new generation is the current one. Running reads
// continue in the old generation, whose files are deleted after the last of them. The result chains of earlier indexes
// are discarded, and a quarantine ends.
func (e *Engine) Restore(meta raft.SnapshotMeta, content io.ReaderAt) error {
	e.evict()
	defer e.applying.Unlock()
	if e.closed.Load() {
		return ErrClosed
	}
	next := e.generation.Load().next()
	var installed *state
	err := next.receive(meta.Size, content)
	if err == nil {
		installed, err = e.installSingle(next, meta)
	}
	if err != nil {
		return next.abandonSnapshot(meta, err)
	}
	e.use(next, installed)
	return nil
}

// receive makes the content of a snapshot the file of the generation.
func (g generation) receive(size int64, content io.ReaderAt) error {
	if err := os.RemoveAll(g.path()); err != nil {
		return err
	}
	if err := g.begin(); err != nil {
		return err
	}
	return writeContent(g.file(), size, content)
}

// abandonSnapshot removes the generation of a snapshot that cannot be installed, and returns the error.
func (g generation) abandonSnapshot(meta raft.SnapshotMeta, why error) error {
	return errors.Join(fmt.Errorf("installing a snapshot of %v: %w", meta.Applied, why), os.RemoveAll(g.path()), os.RemoveAll(g.upload().path()))
}

// installSingle checks a received snapshot of one database, and makes its generation the current one for the next Open.
func (e *Engine) installSingle(g generation, meta raft.SnapshotMeta) (*state, error) {
	uploaded, err := splitUpload(g, meta.Size)
	if err != nil {
		return nil, fmt.Errorf("extracting the file of a restore from the snapshot: %w", err)
	}
	s, err := e.validate(g)
	switch {
	case err != nil:
		return nil, err
	case s.hasCatalog():
		return nil, errNeedsSet
	case s.base.Applied != meta.Applied || s.base.ConfigurationIndex != meta.ConfigurationIndex:
		return nil, fmt.Errorf("the content ends at %v with configuration %d, and the snapshot is of %v with configuration %d",
			s.base.Applied, s.base.ConfigurationIndex, meta.Applied, meta.ConfigurationIndex)
	case uploaded != s.upload.Have:
		return nil, fmt.Errorf("the snapshot has %d bytes of the file of a restore instead of %d", uploaded, s.upload.Have)
	}
	return s, g.commit(wal.OS())
}

func writeContent(path string, size int64, content io.ReaderAt) error {
	if m, ok := content.(mover); ok {
		return m.MoveTo(path)
	}
	file, err := os.OpenFile(path, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	n, err := io.Copy(file, io.NewSectionReader(content, 0, size))
	if err == nil && n != size {
		err = fmt.Errorf("the content ends at %d of %d bytes", n, size)
	}
	return errors.Join(err, file.Close())
}

// validate returns the state of a received database, or an error if it is not a database of this cluster.
func (e *Engine) validate(g generation) (*state, error) {
	stored, err := e.config.storedMeta(g.file())
	if err != nil {
		return nil, err
	}
	if g.version, err = e.config.version(stored.execution); err != nil {
		return nil, err
	}
	s, err := e.stateOf(g)
	if own := e.Cluster(); err == nil && own != [16]byte{} && s.cluster != own {
		return nil, fmt.Errorf("the content is of cluster %x, and this is cluster %x", s.cluster, own)
	}
	return s, err
}

// stateOf reads the state of a generation that is not in use.
func (e *Engine) stateOf(g generation) (*state, error) {
	w, err := e.openWriter(g, false)
	if err != nil {
		return nil, err
	}
	s := w.state
	return &s, w.close()
}

// use switches to a complete generation, which ends a quarantine and a suspension.
func (e *Engine) use(next generation, installed *state) {
	e.switchTo(next, installed)
	e.resume()
}

// switchTo switches to a generation that is already the current one for the next Open. It cannot fail. The next Apply opens
// the writer.
func (e *Engine) switchTo(next generation, installed *state) {
	// Reads of the old file may continue with another version.
	next.version, _ = e.config.version(installed.execution) // validate has returned the error
	e.expected.switches.Add(1)
	old := e.generation.Swap(&next)
	if e.writer != nil {
		e.abandon()
	}
	e.chains.Lock()
	e.history = chainHistory{}
	e.chains.Unlock()
	e.publish(installed, nil)
	e.expected.switches.Add(1)
	e.readers.renew()
	removeOthers := func() error { return next.removeOthers(installed.upload) }
	for _, leave := range []func() error{e.checkpointer.disconnect, e.classifier.abandon, removeOthers} {
		if err := leave(); err != nil {
			e.log.Warn("closing the database that a snapshot has replaced", "file", old.file(), "err", err)
		}
	}
}

// Durable makes all applied entries durable and returns their end. It must be called before entries are removed from
// the Raft log: batches are not synced individually, so that the entries since the last sync must be applied again
// after a power failure. It waits for a running Apply and for the end of a large transaction.
//
// It costs one sync of SQLite's write-ahead log, independent of running reads. After an error the durable state is
// unknown, and the next call opens the database again, as after an error of Apply.
func (e *Engine) Durable() (raft.Base, error) {
	e.settle()
	defer e.applying.Unlock()
	if err := e.reopen(); err != nil {
		return raft.Base{}, err
	}
	if err := e.writer.sync(); err != nil {
		e.abandon()
		return raft.Base{}, fmt.Errorf("making the applied entries durable: %w", err)
	}
	return e.committed.Load().base, nil
}

// sync commits once with synchronous=FULL, which syncs the whole write-ahead log and thereby all earlier commits. A
// commit without a change writes and syncs nothing. Therefore sync changes a row, and commit restores it.
func (w *writer) sync() error {
	if err := w.conn.Exec("PRAGMA synchronous=FULL"); err != nil { // has no effect inside a transaction
		return err
	}
	if err := w.begin(); err != nil {
		return err
	}
	if err := execInternal(w.conn, "UPDATE _rsqld_meta SET entry_time = entry_time + 1"); err != nil {
		return err
	}
	if err := w.commit(); err != nil { // restores the row
		return err
	}
	return w.conn.Exec("PRAGMA synchronous=NORMAL")
}
