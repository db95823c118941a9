package engine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/rsqld/rsqld/db/internal/command/commandpb"
	"github.com/rsqld/rsqld/db/internal/engine/files"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/system"
	"github.com/rsqld/rsqld/db/internal/engine/txn"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/raft/wal"
	"github.com/rsqld/rsqld/snapshot"
)

const errReplaced = files.ErrReplaced

// Snapshot returns one image of all databases as of the same entry, see Engine.Snapshot. It begins between two batches
// of entries. After a crash it may return ErrReplaying. The image lacks the named databases that are damaged, and says
// so.
func (s *Set) Snapshot() (raft.SnapshotReader, error) { return s.SnapshotContext(context.Background()) }

// SnapshotContext is Snapshot with a context, which ends the preparation and does not affect the image.
func (s *Set) SnapshotContext(ctx context.Context) (raft.SnapshotReader, error) {
	for {
		if !s.root.State().HasCatalog() {
			if image, err := s.root.snapshot(ctx); !errors.Is(err, errNeedsSet) { // it may have got one meanwhile
				return image, err
			}
		}
		if image, err := s.snapshotAll(ctx); image != nil || err != nil {
			return image, err
		}
	}
}

// snapshotAll returns an image with a position, or nil if the node has none.
func (s *Set) snapshotAll(ctx context.Context) (raft.SnapshotReader, error) {
	root := s.root
	root.connecting.RLock()
	defer root.connecting.RUnlock()
	life, cancel := root.within(ctx)
	defer cancel()
	if err := cmp.Or(context.Cause(life), s.Quarantined(), root.Damage()); err != nil {
		return nil, err
	}
	if err := s.halt(life); err != nil {
		return nil, err
	}
	if s.position == nil {
		s.applying.release()
		return nil, nil
	}
	scratch := root.disk.NewScratch()
	c, content := s.beginCut(life, model.DefaultID, scratch), files.NewContent(scratch)
	s.applying.release()
	if err := errors.Join(c.collect(content), c.close()); err != nil {
		return nil, errors.Join(fmt.Errorf("reading the databases for a snapshot: %w", err), content.Close())
	}
	return asReader(snapshot.Of(life, root.config.SnapshotDir, root.Cluster(), c.position.Base, content, content.Size()))
}

// collect adds all databases of a cut to content, in the layout of files/image.go.
func (c *cut) collect(content *files.Content) (err error) {
	m, err := c.position.Message()
	if err != nil {
		return err
	}
	described := m.Databases
	var uploads []*files.HeldFile
	defer func() {
		for _, f := range uploads {
			err = errors.Join(err, f.Close())
		}
	}()
	err = c.eachIntact(func(f *files.HeldFile) error {
		var d *commandpb.StoredDatabase
		d, described = described[0], described[1:]
		d.Bytes, d.UploadBytes = f.Bytes, f.State.Upload.Have
		if f.Upload != nil { // it is added later
			uploads = append(uploads, &files.HeldFile{
				ID: f.ID, Generation: f.Generation, State: f.State, Upload: f.Upload,
			})
			f.Upload = nil
		}
		content.AddPages(f)
		return nil
	}, func(id model.DatabaseID, damage error) error {
		m.Version, described[0].Skipped = max(m.Version, files.SkippedVersion), uint64(c.position.NewestOf(id))
		described = described[1:]
		c.set.root.log.Warn("a snapshot lacks a database that is damaged",
			"database", c.set.catalog.Load().ByID[id].Name, "err", damage)
		return nil
	})
	if err != nil {
		return err
	}
	for _, f := range uploads {
		if err := content.AddUpload(f); err != nil {
			return err
		}
		if now, gone := c.files.Find(f.ID); gone != nil || now.Number != f.Generation.Number {
			return errReplaced // a restore has written to the upload
		}
	}
	return content.AddPosition(m)
}

// SnapshotSize returns about the size in bytes that a snapshot would have now. fits reports whether the disk has space
// for the pages that change while it is sent.
func (s *Set) SnapshotSize() (bytes int64, fits bool, err error) {
	if s.published.Load() == nil {
		return s.root.SnapshotSize()
	}
	var uploaded int64
	err = s.eachFile(func(f *files.HeldFile) error {
		_, bytes = files.SlotAfter(bytes, f.Bytes)
		_, bytes = files.SlotAfter(bytes, f.State.Upload.Have)
		uploaded += f.State.Upload.Have
		return nil
	})
	return bytes, s.root.disk.CheckRoom("copy", uploaded) == nil, err
}

// Gather adds pages of the current databases to a snapshot that is being received, see Engine.Gather.
func (s *Set) Gather(ctx context.Context, in *snapshot.Incoming) error {
	if s.published.Load() == nil {
		return s.root.Gather(ctx, in)
	}
	ctx, cancel := s.root.within(ctx)
	defer cancel()
	return in.GatherFrom(ctx, func(to io.Writer) error { return s.eachFile((&files.ImageWriter{To: to}).AddPages) })
}

// Restore replaces all databases by those of a snapshot, see Engine.Restore. After a crash the node has all old or all
// new ones.
func (s *Set) Restore(meta raft.SnapshotMeta, content io.ReaderAt) error {
	for _, l := range []lock{s.applying, s.syncing, s.loading} {
		l.acquire()
		defer l.release()
	}
	root := s.root
	h := root.txns.Lock(txn.End)
	defer h.Unlock()
	if s.closed.Load() {
		return model.ErrClosed
	}
	next := root.generation.Load().Next()
	in, err := s.install(&next, meta, content)
	if err != nil {
		return errors.Join(next.AbandonSnapshot(meta, err), s.files().RemoveOthers(s.position))
	}
	s.cuts.cancel(errReplaced)
	s.published.Store(new(s.now())) // until all engines have switched
	root.switchTo(h, next, in.states[model.DefaultID])
	s.switchNamed(in)
	clear(s.applier.ahead)
	s.applier.barriers++
	s.applier.end(nil)
	s.usePosition(in.position)
	root.resume()
	if err := s.files().RemoveOthers(in.position); err != nil {
		root.log.Warn("the databases that a snapshot has replaced remain until the next start", "err", err)
	}
	return nil
}

// installation describes a snapshot that is the current content for the next OpenSet.
type installation struct {
	// position is nil if the snapshot has no catalog.
	position *files.SetPosition
	// states contains the new states of the engines that are loaded and continue to exist.
	states map[model.DatabaseID]*system.State
}

// install creates a generation of default and its family from the content of a snapshot, and makes them the current
// ones on the disk.
func (s *Set) install(g *files.Generation, meta raft.SnapshotMeta, content io.ReaderAt) (in installation, err error) {
	root := s.root
	if err := g.Receive(meta.Size, content); err != nil {
		return in, err
	}
	stored, err := root.config.storedMeta(g.File())
	if err != nil {
		return in, err
	}
	in.states = make(map[model.DatabaseID]*system.State)
	if !stored.HasCatalog() {
		in.states[model.DefaultID], err = root.installSingle(*g, meta)
		return in, err
	}
	g.Family = g.Number
	g.Version, err = root.config.version(stored.Execution)
	if err != nil {
		return in, err
	}
	in.position, err = g.Unpack(root.lifetime.Load(), meta.Size)
	if err != nil {
		return in, err
	}
	if base := in.position.Base; base.Applied != meta.Applied || base.ConfigurationIndex != meta.ConfigurationIndex {
		return in, fmt.Errorf("the content ends at %v with configuration %d", base.Applied, base.ConfigurationIndex)
	}
	var replaced []model.DatabaseID
	lacking := s.namedWithout(in.position.Chains)
	for id, chain := range in.position.Chains {
		isOwn, err := s.preferOwn(*g, id, in.position)
		if err != nil {
			return in, err
		}
		switch {
		case isOwn:
		case in.position.Skipped[id] != 0:
			lacking = append(lacking, id)
		default:
			replaced = append(replaced, id)
		}
		file, err := s.installed(*g, id, in.position)
		switch {
		case err != nil:
			return in, err
		case file == nil:
		case file.Chain != chain:
			return in, fmt.Errorf("database %d ends at entry %d instead of %d, or with another result chain",
				id, file.Chain.Index, chain.Index)
		default:
			in.states[id] = file
		}
	}
	s.announce(files.BySnapshot, meta.Applied.Index, replaced, lacking)
	return in, g.Commit(wal.OS())
}

// namedWithout returns the named databases of this node that a snapshot with some chains lacks. If the node has another
// history, their rows may exist nowhere else.
func (s *Set) namedWithout(chains map[model.DatabaseID]model.Chain) (ids []model.DatabaseID) {
	for _, d := range s.catalog.Load().All[1:] {
		if _, has := chains[d.ID]; !has {
			ids = append(ids, d.ID)
		}
	}
	return ids
}

// preferOwn gives the family of a snapshot this node's file of a database, if the snapshot lacks it or has no other
// entries of it. It reports whether it has.
func (s *Set) preferOwn(g files.Generation, id model.DatabaseID, at *files.SetPosition) (bool, error) {
	if at.Skipped[id] == 0 {
		return s.retain(id, at.Chains[id], g.Named().First(id))
	}
	if s.keeper != nil && !s.keeper.Trusts(id) {
		return false, nil
	}
	err := s.carry(id, g.Named().First(id))
	return g.Named().First(id).Size() > 0, err
}

// installed returns the state of a database in the family of a snapshot, or nil if its engine is not loaded.
func (s *Set) installed(g files.Generation, id model.DatabaseID, at *files.SetPosition) (*system.State, error) {
	own, isLacking := g.Named().First(id), at.Skipped[id] != 0
	switch e := s.engine(id); {
	case e == nil:
		return nil, nil
	case isLacking:
		return s.stateWithoutFile(id, at.Chains[id]), nil
	case e == s.root:
		return e.validate(g)
	default:
		return e.stateOf(own)
	}
}

// switchNamed lets the engines of named databases continue with the files of a snapshot, after default has. It cannot
// fail.
func (s *Set) switchNamed(in installation) {
	var remaining map[model.DatabaseID]model.Chain
	if in.position != nil {
		remaining = in.position.Chains
	}
	for _, id := range s.namedWithout(remaining) {
		s.retire(id, false)
	}
	for _, e := range s.loaded() {
		h := e.txns.Lock(txn.End)
		e.inherit(in.states[e.id])
		e.switchTo(h, s.files().First(e.id), in.states[e.id])
		s.open.closeFiles(e, h)
		h.Unlock()
	}
}
