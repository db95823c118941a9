package engine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/rsqld/rsqld/db/command/commandpb"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/raft/wal"
	"github.com/rsqld/rsqld/snapshot"
)

// errReplaced ends a copy of databases that were replaced meanwhile.
const errReplaced interruption = "a database was replaced while it was copied"

// Snapshot returns one image of all databases as of the same entry, see Engine.Snapshot. It begins between two batches of entries.
// After a crash it may return ErrReplaying. The image lacks the named databases that are damaged, and says so.
func (s *Set) Snapshot() (raft.SnapshotReader, error) {
	for {
		if image, err := s.root.snapshotIfSingle(); !errors.Is(err, errNeedsSet) {
			return image, err
		}
		if image, err := s.snapshotAll(); image != nil || err != nil {
			return image, err
		}
	}
}

// snapshotIfSingle is Snapshot, but returns errNeedsSet without opening the file if it has a catalog.
func (e *Engine) snapshotIfSingle() (raft.SnapshotReader, error) {
	if e.committed.Load().hasCatalog() {
		return nil, errNeedsSet
	}
	return e.Snapshot()
}

// snapshotAll returns an image with a ledger, or nil if the node has none.
func (s *Set) snapshotAll() (raft.SnapshotReader, error) {
	root := s.root
	root.connecting.RLock()
	defer root.connecting.RUnlock()
	life := root.lifetime.Load()
	if err := cmp.Or(context.Cause(life), s.Quarantined(), root.Damage()); err != nil {
		return nil, err
	}
	if err := s.halt(life); err != nil {
		return nil, err
	}
	var c *cut
	if s.ledger != nil {
		c = s.beginCut(life, DefaultID)
	}
	if s.applying.release(); c == nil {
		return nil, nil
	}
	image, err := snapshot.Compose(c.ctx, root.config.SnapshotDir, root.Cluster(), c.ledger.base, c.writeImage)
	if err := errors.Join(err, c.close()); err != nil {
		if image != nil {
			err = errors.Join(err, image.Close())
		}
		return nil, err
	}
	return image, nil
}

// writeImage writes all databases of a cut in the layout of image.go.
func (c *cut) writeImage(to io.Writer) (err error) {
	m, err := c.ledger.message()
	if err != nil {
		return err
	}
	w, described := &imageWriter{to: to}, m.Databases
	var uploads []*heldFile
	defer func() {
		for _, f := range uploads {
			err = errors.Join(err, f.close())
		}
	}()
	err = c.each(func(f *heldFile) error {
		var d *commandpb.StoredDatabase
		d, described = described[0], described[1:]
		d.Bytes, d.UploadBytes = f.bytes, f.state.upload.Have
		if f.upload != nil { // it is written later
			uploads = append(uploads, &heldFile{id: f.id, generation: f.generation, state: f.state, upload: f.upload})
			f.upload = nil
		}
		if err := c.set.root.roomFor(d.Bytes + d.UploadBytes); err != nil {
			return err
		}
		return w.addPages(f)
	}, func(id DatabaseID, damage error) error {
		m.Version, described[0].Skipped = skippedVersion, uint64(c.ledger.newestOf(id))
		described = described[1:]
		c.set.root.log.Warn("a snapshot lacks a database that is damaged", "database", c.set.catalog.Load().byID[id].Name, "err", damage)
		return nil
	})
	for _, f := range uploads {
		if err == nil {
			err = c.writeUpload(w, f)
		}
	}
	if err != nil {
		return err
	}
	return w.finish(m)
}

// writeUpload adds the uploaded bytes of a database. They do not change until a restore makes them the database.
func (c *cut) writeUpload(w *imageWriter, f *heldFile) error {
	err := w.add(f.state.upload.Have, func(to io.Writer) error {
		_, err := io.CopyN(to, f.upload, f.state.upload.Have)
		return err
	})
	if now, gone := c.files.find(f.id); err == nil && (gone != nil || now.number != f.generation.number) {
		return errReplaced
	}
	return err
}

// SnapshotSize returns about the size in bytes that a snapshot would have now. fits reports whether the disk has space for it.
func (s *Set) SnapshotSize() (bytes int64, fits bool, err error) {
	if s.published.Load() == nil {
		return s.root.SnapshotSize()
	}
	err = s.eachFile(func(f *heldFile) error {
		_, bytes = slotAfter(bytes, f.bytes)
		_, bytes = slotAfter(bytes, f.state.upload.Have)
		return nil
	})
	return bytes, s.root.roomFor(bytes) == nil, err
}

// Gather adds pages of the current databases to a snapshot that is being received, see Engine.Gather.
func (s *Set) Gather(ctx context.Context, in *snapshot.Incoming) error {
	if s.published.Load() == nil {
		return s.root.Gather(ctx, in)
	}
	ctx, cancel := s.root.within(ctx)
	defer cancel()
	return in.GatherFrom(ctx, func(to io.Writer) error { return s.eachFile((&imageWriter{to: to}).addPages) })
}

// Restore replaces all databases by those of a snapshot, see Engine.Restore. After a crash the node has all old or all new ones.
func (s *Set) Restore(meta raft.SnapshotMeta, content io.ReaderAt) error {
	for _, l := range []lock{s.applying, s.syncing, s.loading} {
		l.acquire()
		defer l.release()
	}
	root := s.root
	root.evict()
	defer root.applying.Unlock()
	if s.closed.Load() {
		return ErrClosed
	}
	next := root.generation.Load().next()
	in, err := s.install(&next, meta, content)
	if err != nil {
		return errors.Join(next.abandonSnapshot(meta, err), s.files().removeOthers(s.ledger))
	}
	s.cuts.cancel(errReplaced)
	s.published.Store(new(s.now())) // until all engines have switched
	root.switchTo(next, in.states[DefaultID])
	s.switchNamed(in)
	clear(s.applier.ahead)
	s.applier.barriers++
	s.applier.end(nil)
	s.useLedger(in.ledger)
	root.resume()
	if err := s.files().removeOthers(in.ledger); err != nil {
		root.log.Warn("the databases that a snapshot has replaced remain until the next start", "err", err)
	}
	return nil
}

// installation describes a snapshot that is the current content for the next OpenSet.
type installation struct {
	// ledger is nil if the snapshot has no catalog.
	ledger *ledger
	// states contains the new states of the engines that are loaded and continue to exist.
	states map[DatabaseID]*state
}

// install creates a generation of default and its family from the content of a snapshot, and makes them the current ones on the disk.
func (s *Set) install(g *generation, meta raft.SnapshotMeta, content io.ReaderAt) (in installation, err error) {
	root := s.root
	if err := g.receive(meta.Size, content); err != nil {
		return in, err
	}
	stored, err := root.config.storedMeta(g.file())
	if err != nil {
		return in, err
	}
	in.states = make(map[DatabaseID]*state)
	if !stored.hasCatalog() {
		in.states[DefaultID], err = root.installSingle(*g, meta)
		return in, err
	}
	g.family = g.number
	if g.version, err = root.config.version(stored.execution); err != nil {
		return in, err
	}
	if in.ledger, err = g.unpack(meta.Size); err != nil {
		return in, err
	}
	if base := in.ledger.base; base.Applied != meta.Applied || base.ConfigurationIndex != meta.ConfigurationIndex {
		return in, fmt.Errorf("the content ends at %v with configuration %d", base.Applied, base.ConfigurationIndex)
	}
	for id, mark := range in.ledger.marks {
		switch e := s.engine(id); {
		case in.ledger.skipped[id] != 0:
			if err = s.carry(id, g.namedFiles().first(id)); e == nil && err == nil {
				continue
			} else if err == nil {
				in.states[id] = e.stateWithoutFile(mark)
			}
		case e == nil:
			continue
		case e == root:
			in.states[id], err = e.validate(*g)
		default:
			in.states[id], err = e.stateOf(g.namedFiles().first(id))
		}
		if err != nil {
			return in, err
		}
		if chain := in.states[id].chain; chain != mark {
			return in, fmt.Errorf("database %d ends at entry %d instead of %d, or with another result chain", id, chain.Index, mark.Index)
		}
	}
	return in, g.commit(wal.OS())
}

// switchNamed lets the engines of named databases continue with the files of a snapshot, after default has. It cannot fail.
func (s *Set) switchNamed(in installation) {
	var remaining map[DatabaseID]Chain
	if in.ledger != nil {
		remaining = in.ledger.marks
	}
	for _, d := range s.catalog.Load().all[1:] {
		if _, remains := remaining[d.ID]; !remains {
			s.retire(d.ID, false)
		}
	}
	for _, e := range s.loaded() {
		e.evict()
		e.complete(in.states[e.id])
		e.switchTo(s.files().first(e.id), in.states[e.id])
		e.closeFiles()
		e.applying.Unlock()
	}
}
