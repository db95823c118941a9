package engine

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/rsqld/rsqld/raft/wal"
	"github.com/rsqld/rsqld/snapshot"
)

// The copy of a named database has the layout of the snapshot of a single one: its pages, and the bytes of an unfinished upload.

// CopyOf returns a copy of a named database for a node whose own file is damaged. It checks the structure of the file first. If
// this node has no intact file either, Damaged is true for the error. The caller must close the image.
func (s *Set) CopyOf(ctx context.Context, id DatabaseID) (*snapshot.Image, error) {
	e, err := s.Load(id)
	if err != nil {
		return nil, err
	}
	image, err := e.copyForPeer(ctx)
	if o, is := errors.AsType[*OutageError](err); is {
		return nil, fmt.Errorf("%v: %w", o, o.Cause)
	}
	return image, err
}

func (e *Engine) copyForPeer(ctx context.Context) (_ *snapshot.Image, err error) {
	e.connecting.RLock()
	defer e.connecting.RUnlock()
	ctx, cancel := e.within(ctx)
	defer cancel()
	if err := cmp.Or(context.Cause(ctx), e.Quarantined(), e.Damage()); err != nil {
		return nil, err
	}
	s, g, before := e.set, e.generation.Load(), e.committed.Load()
	f, err := s.hold(s.files(), e.id)
	if err == nil {
		defer func() { err = errors.Join(err, f.close()) }()
		err = e.expected.checkAgainst(*g, &f.state, before)
	}
	switch {
	case g != e.generation.Load():
		return nil, errReplaced
	case err != nil:
		return nil, e.contain(err)
	}
	if err := cmp.Or(e.roomFor(f.bytes+f.state.upload.Have), checkPages(ctx, f.conn)); err != nil {
		e.noteDamage(g, err)
		return nil, err
	}
	return snapshot.Compose(ctx, e.config.SnapshotDir, e.Cluster(), f.state.base, func(to io.Writer) error {
		if err := f.writeCopy(to); err != nil || g == e.generation.Load() {
			return err
		}
		return errReplaced // a restore has written to the upload
	})
}

// writeCopy writes the copy of the database.
func (f *heldFile) writeCopy(to io.Writer) error {
	w := &imageWriter{to: to}
	if err := snapshot.WritePages(f.conn, w); err != nil || f.upload == nil {
		return err
	}
	if err := w.padTo(snapshot.Behind(w.offset)); err != nil {
		return err
	}
	_, err := io.CopyN(w, f.upload, f.state.upload.Have)
	return err
}

// IncomingCopy is a file that receives the copy of a named database.
type IncomingCopy struct {
	set  *Set
	file *os.File
	*bufio.Writer
}

// ReceiveCopy creates the file for a copy with a size. The caller must close the result.
func (s *Set) ReceiveCopy(bytes int64) (*IncomingCopy, error) {
	if err := s.root.checkRoom(s.root.config.Dir, "copy", bytes); err != nil {
		return nil, err
	}
	file, err := os.CreateTemp(s.root.tempDir(), spoolPattern)
	if err != nil {
		return nil, err
	}
	return &IncomingCopy{set: s, file: file, Writer: bufio.NewWriterSize(file, 64<<10)}, nil
}

// Close removes the file unless it is installed.
func (in *IncomingCopy) Close() error {
	err := in.file.Close()
	if errors.Is(err, os.ErrClosed) {
		err = nil
	}
	return errors.Join(err, removeIfExists(in.file.Name()))
}

// moveTo makes the complete copy the files of a generation, which is not the current one yet.
func (in *IncomingCopy) moveTo(g generation) error {
	info, err := os.Stat(in.file.Name())
	if err == nil {
		err = errors.Join(removeTree(g.path()), removeTree(g.upload().path()), g.begin())
	}
	if err == nil {
		err = os.Rename(in.file.Name(), g.file())
	}
	if err == nil {
		_, err = splitUpload(g, info.Size())
	}
	return err
}

func (in *IncomingCopy) finish() error {
	return errors.Join(in.Flush(), in.file.Sync(), in.file.Close())
}

// Install makes the complete copy the file of a damaged database. The node must have applied the entries that the copy has. The
// database then has an outage until Repair has executed the later ones.
func (in *IncomingCopy) Install(ctx context.Context, id DatabaseID) error {
	s := in.set
	e, err := s.Load(id)
	if err = errors.Join(err, in.finish()); err != nil {
		return err
	}
	if err := s.halt(ctx); err != nil {
		return err
	}
	defer s.applying.release()
	damage := s.DamageOf(id)
	if err := cmp.Or(context.Cause(e.lifetime.Load()), s.Quarantined()); err != nil || damage == nil || s.engine(id) != e {
		return err
	}
	s.beginOutage(id, damage)
	g := e.generation.Load().next()
	if err := in.moveTo(g); err != nil {
		return err
	}
	file, err := e.stateOf(g)
	if err == nil {
		_, err = s.checkPlace(id, g, file)
	}
	if err == nil && file.base.Applied.Index > s.Applied() {
		err = fmt.Errorf("the copy has entry %d, which this node has not reached", file.base.Applied.Index)
	}
	if err != nil {
		return errors.Join(err, removeTree(g.path()), removeTree(g.upload().path()))
	}
	return e.replaceFile(g, file)
}

// replaceFile makes a complete generation the current one of a named database.
func (e *Engine) replaceFile(g generation, file *state) error {
	e.evict()
	defer e.applying.Unlock()
	if err := g.commit(wal.OS()); err != nil {
		return err
	}
	e.switchTo(g, file)
	return nil
}

// carry copies the file of a database to the family of a snapshot that lacks it. It may be the only intact one.
func (s *Set) carry(id DatabaseID, to generation) (err error) {
	f, err := s.hold(s.files(), id)
	if Damaged(err) {
		return nil
	} else if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.close()) }()
	in, err := s.ReceiveCopy(f.bytes + f.state.upload.Have)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, in.Close()) }()
	if err := errors.Join(f.writeCopy(in), in.finish()); err != nil {
		return err
	}
	if err := in.moveTo(to); err != nil {
		return err
	}
	return to.commit(wal.OS())
}
