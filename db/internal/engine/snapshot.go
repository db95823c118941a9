package engine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/rsqld/rsqld/db/internal/engine/files"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/system"
	"github.com/rsqld/rsqld/db/internal/engine/txn"
	"github.com/rsqld/rsqld/db/internal/engine/writer"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/raft/wal"
	"github.com/rsqld/rsqld/snapshot"
)

// Snapshot implements raft.Snapshotter. It returns a *snapshot.Image, which reads the frozen database instead of a
// copy. Reads and entries are executed meanwhile, and Config.ReaderTimeout does not apply. Snapshot returns an error if
// the engine is closed meanwhile, or if a page is damaged. Reads of the image fail if the disk has no space for the
// pages that have changed since.
func (e *Engine) Snapshot() (raft.SnapshotReader, error) { return e.snapshot(context.Background()) }

func (e *Engine) snapshot(ctx context.Context) (raft.SnapshotReader, error) {
	e.connecting.RLock()
	defer e.connecting.RUnlock()
	if e.closed.Load() {
		return nil, model.ErrClosed
	}
	if err := cmp.Or(e.Quarantined(), e.Damage()); err != nil {
		return nil, err
	}
	g := e.generation.Load()
	var f *files.HeldFile
	conn, err := g.Open(e.reserved(sqlite.CheckpointOptions()))
	if err == nil {
		f, err = files.Hold(e.id, *g, conn)
	}
	if err != nil {
		e.noteDamage(g, err)
		return nil, fmt.Errorf("opening the database for a snapshot: %w", err)
	}
	if f.State.HasCatalog() {
		return nil, errors.Join(errNeedsSet, f.Close())
	}
	ctx, cancel := e.within(ctx)
	defer cancel()
	return asReader(e.imageOf(ctx, g, f))
}

// imageOf checks the file of a generation and returns it as an image of a single database. It closes the file.
func (e *Engine) imageOf(ctx context.Context, g *files.Generation, f *files.HeldFile) (*snapshot.Image, error) {
	scratch := e.disk.NewScratch()
	content := files.NewContent(scratch)
	f.Freeze(scratch)
	err := e.checkPages(ctx, f)
	if err == nil {
		err = content.AddSingle(f)
	}
	if err == nil && f.Upload != nil && g != e.generation.Load() {
		err = errReplaced // a restore has written to the upload
	}
	if err := errors.Join(err, f.Close()); err != nil {
		return nil, errors.Join(fmt.Errorf("reading the database for a snapshot: %w", err), content.Close())
	}
	image, err := snapshot.Of(ctx, e.config.SnapshotDir, e.Cluster(), f.State.Base, content, content.Size())
	e.reportDamage(f.ID, f.Generation, err) // the check has not read the free pages
	return image, err
}

// asReader avoids an interface that contains a nil pointer.
func asReader(image *snapshot.Image, err error) (raft.SnapshotReader, error) {
	if err != nil {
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
		return model.ErrClosed
	}
	ctx, cancel := e.within(ctx)
	defer cancel()
	conn, err := e.generation.Load().Open(e.reserved(sqlite.CheckpointOptions()))
	if err != nil {
		return fmt.Errorf("opening the database to complete a snapshot: %w", err)
	}
	return errors.Join(in.Gather(ctx, conn), conn.Close())
}

// Restore implements raft.Snapshotter. The content becomes a new generation, which is checked and synced before it
// becomes the current one. After a crash, either the old or the new generation is the current one. Running reads
// continue in the old generation, whose files are deleted after the last of them. The result chains of earlier indexes
// are discarded, and a quarantine ends.
func (e *Engine) Restore(meta raft.SnapshotMeta, content io.ReaderAt) error {
	h := e.txns.Lock(txn.End)
	defer h.Unlock()
	if e.closed.Load() {
		return model.ErrClosed
	}
	next := e.generation.Load().Next()
	var installed *system.State
	err := next.Receive(meta.Size, content)
	if err == nil {
		installed, err = e.installSingle(next, meta)
	}
	if err != nil {
		return next.AbandonSnapshot(meta, err)
	}
	e.switchTo(h, next, installed)
	e.resume()
	return nil
}

// installSingle checks a received snapshot of one database, and makes its generation the current one for the next Open.
func (e *Engine) installSingle(g files.Generation, meta raft.SnapshotMeta) (*system.State, error) {
	uploaded, err := files.SplitUpload(g, meta.Size)
	if err != nil {
		return nil, fmt.Errorf("extracting the file of a restore from the snapshot: %w", err)
	}
	s, err := e.validate(g)
	switch {
	case err != nil:
		return nil, err
	case s.HasCatalog():
		return nil, errNeedsSet
	case s.Base.Applied != meta.Applied || s.Base.ConfigurationIndex != meta.ConfigurationIndex:
		return nil, fmt.Errorf("the content ends at %v with configuration %d, "+
			"and the snapshot is of %v with configuration %d",
			s.Base.Applied, s.Base.ConfigurationIndex, meta.Applied, meta.ConfigurationIndex)
	case uploaded != s.Upload.Have:
		return nil, fmt.Errorf("the snapshot has %d bytes of the file of a restore instead of %d",
			uploaded, s.Upload.Have)
	}
	if e.set != nil {
		e.set.announce(files.BySnapshot, meta.Applied.Index, []model.DatabaseID{model.DefaultID},
			e.set.namedWithout(nil))
	}
	return s, g.Commit(wal.OS())
}

// validate returns the state of a received database, or an error if it is not a database of this cluster.
func (e *Engine) validate(g files.Generation) (*system.State, error) {
	stored, err := e.config.storedMeta(g.File())
	if err != nil {
		return nil, err
	}
	g.Version, err = e.config.version(stored.Execution)
	if err != nil {
		return nil, err
	}
	s, err := e.stateOf(g)
	if own := e.Cluster(); err == nil && own != [16]byte{} && s.Cluster != own {
		return nil, fmt.Errorf("the content is of cluster %x, and this is cluster %x", s.Cluster, own)
	}
	return s, err
}

// stateOf reads the state of a generation that is not in use.
func (e *Engine) stateOf(g files.Generation) (*system.State, error) {
	w, err := e.openWriter(g, false)
	if err != nil {
		return nil, err
	}
	s := w.State
	return &s, w.Close()
}

// switchTo switches to a generation that is already the current one for the next Open. It cannot fail. The next Apply
// opens the writer.
func (e *Engine) switchTo(h *txn.Hold, next files.Generation, installed *system.State) {
	// Reads of the old file may continue with another version.
	next.Version, _ = e.config.version(installed.Execution) // validate has returned the error
	e.expected.switches.Add(1)
	old := e.generation.Swap(&next)
	h.Abandon()
	e.chains.Lock()
	e.history = model.ChainHistory{}
	e.chains.Unlock()
	e.publish(installed, nil)
	e.expected.switches.Add(1)
	e.reads.Renew()
	if err := errors.Join(e.checkpointer.Disconnect(), next.RemoveOthers(installed.Upload)); err != nil {
		e.log.Warn("closing the database that a snapshot has replaced", "file", old.File(), "err", err)
	}
}

// Durable makes all applied entries durable and returns their end. It must be called before entries are removed from
// the Raft log: batches are not synced individually, so that the entries since the last sync must be applied again
// after a power failure. It waits for a running Apply and for the end of a large transaction.
//
// It costs one sync of SQLite's write-ahead log, independent of running reads. If that sync fails, Config.Fuse
// trips. After another error, the next call opens the database again, as after an error of Apply.
func (e *Engine) Durable() (raft.Base, error) {
	h := e.txns.Lock(txn.Await)
	defer h.Unlock()
	if err := e.reopen(h); err != nil {
		return raft.Base{}, err
	}
	if err := h.Writer().Sync(); err != nil {
		h.Abandon()
		return raft.Base{}, fmt.Errorf("making the applied entries durable: %w", err)
	}
	return e.State().Base, nil
}

// SnapshotSize returns the size in bytes that a snapshot would have now. fits reports whether the disk has space for
// the pages that change while it is sent.
func (e *Engine) SnapshotSize() (bytes int64, fits bool, err error) {
	e.connecting.RLock()
	defer e.connecting.RUnlock()
	if e.closed.Load() {
		return 0, false, model.ErrClosed
	}
	conn, err := e.generation.Load().Open(e.reserved(sqlite.CheckpointOptions()))
	if err != nil {
		return 0, false, fmt.Errorf("opening the database to read its size: %w", err)
	}
	bytes, err = model.DatabaseSize(conn)
	uploaded := e.Upload().Have
	return bytes + uploaded, e.disk.CheckRoom("copy", uploaded) == nil, errors.Join(err, conn.Close())
}

const errRowsDropped model.Interruption = "this node replaces its database by a snapshot: connect to another node"

// DropRows makes room for a snapshot. It replaces the database by a generation that has the same position in the log,
// members, users and settings, but none of the users' tables. That generation is quarantined because of why. DropRows
// changes nothing if an entry after through is applied, because the caller has checked only that others have the
// entries up to there.
//
// note must durably record that the generation with this name is quarantined. It is called before the generation
// becomes the current one, so after a crash there is either the whole database or one that is known to lack its rows.
// The quarantine begins when note has succeeded, even if DropRows then fails.
func (e *Engine) DropRows(through raft.Index, why error, note func(generation string) error) error {
	h := e.txns.Lock(txn.End)
	defer h.Unlock()
	if err := e.reopen(h); err != nil {
		return err
	}
	if applied := e.Applied(); applied > through {
		return fmt.Errorf("this node has meanwhile applied the entries up to %d", applied)
	}
	next := e.generation.Load().Next()
	var hollow *system.State
	err := next.Remove()
	if err == nil {
		err = e.create(next, func(w *writer.Writer) error {
			hollow = &w.State
			if err := w.CopyCluster(h.Writer()); err != nil {
				return err
			}
			return w.EmptyLog(0) // only the database file is synced
		})
	}
	if err == nil {
		err = note(next.Name())
	}
	if err != nil {
		return errors.Join(fmt.Errorf("creating a database without rows: %w", err), next.Remove())
	}
	refusal := fmt.Errorf("%w: %w", ErrQuarantined, why)
	e.quarantined.Store(&refusal)
	if err := next.Commit(wal.OS()); err != nil {
		// The pointer may name next, which the next snapshot would overwrite.
		return errors.Join(err, e.generation.Load().MakeCurrent(e.config.Files))
	}
	return e.alone(h, errRowsDropped, func() error { // an open file would keep its space
		err := h.Writer().KeepLog()
		e.disk.EndScratches(errRowsDropped)
		e.switchTo(h, next, hollow)
		return err
	})
}
