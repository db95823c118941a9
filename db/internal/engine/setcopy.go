package engine

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/rsqld/rsqld/db/internal/engine/files"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/system"
	"github.com/rsqld/rsqld/db/internal/engine/txn"
	"github.com/rsqld/rsqld/raft/wal"
	"github.com/rsqld/rsqld/snapshot"
)

// The copy of a named database has the layout of the snapshot of a single one: its pages, and the bytes of an
// unfinished upload.

// CopyOf returns a copy of a named database for a node whose own file is damaged. It checks the structure of the file
// first. If this node has no intact file either, Damaged is true for the error. The caller must close the image.
func (s *Set) CopyOf(ctx context.Context, id model.DatabaseID) (*snapshot.Image, error) {
	e, err := s.Load(id)
	if err != nil {
		return nil, err
	}
	image, err := s.copyForPeer(ctx, e)
	switch o, is := errors.AsType[*OutageError](err); {
	case !is:
	case o.Entry() == 0:
		return nil, fmt.Errorf("%v: %w", o, o.Cause)
	case e.needsCopy.Load(): // otherwise a verdict will complete the file
		return nil, model.Damagef("%v", o)
	}
	return image, err
}

func (s *Set) copyForPeer(ctx context.Context, e *Engine) (*snapshot.Image, error) {
	e.connecting.RLock()
	defer e.connecting.RUnlock()
	ctx, cancel := e.within(ctx)
	defer cancel()
	if err := cmp.Or(context.Cause(ctx), e.Quarantined(), e.Damage()); err != nil {
		return nil, err
	}
	g, before := e.generation.Load(), e.State()
	f, err := files.HoldFile(s.files(), e.id)
	if err == nil {
		err = e.expected.checkAgainst(*g, &f.State, before)
	}
	switch {
	case g != e.generation.Load():
		err = errReplaced
	case err != nil:
		err = e.contain(err)
	default:
		return e.imageOf(ctx, g, f)
	}
	if f != nil {
		err = errors.Join(err, f.Close())
	}
	return nil, err
}

// IncomingCopy is a file that receives the copy of a named database.
type IncomingCopy struct {
	set  *Set
	file *os.File
	*bufio.Writer
}

// ReceiveCopy creates the file for a copy with a size. The caller must close the result.
func (s *Set) ReceiveCopy(bytes int64) (*IncomingCopy, error) {
	if err := s.root.disk.MakeRoom("copy", bytes); err != nil {
		return nil, err
	}
	file, err := s.root.disk.CreateTemp()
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
	return errors.Join(err, files.RemoveIfExists(in.file.Name()))
}

// moveTo makes the complete copy the files of a generation, which is not the current one yet.
func (in *IncomingCopy) moveTo(g files.Generation) error {
	info, err := os.Stat(in.file.Name())
	if err == nil {
		err = errors.Join(g.Remove(), g.Upload().Remove(), g.Begin())
	}
	if err == nil {
		err = os.Rename(in.file.Name(), g.File())
	}
	if err == nil {
		_, err = files.SplitUpload(g, info.Size())
	}
	return err
}

func (in *IncomingCopy) finish() error {
	return errors.Join(in.Flush(), in.file.Sync(), in.file.Close())
}

// Install makes the complete copy the file of a damaged database. The node must have applied the entries that the copy
// has. The database then has an outage until Repair has executed the later ones.
func (in *IncomingCopy) Install(ctx context.Context, id model.DatabaseID) error {
	s := in.set
	e, err := s.Load(id)
	err = errors.Join(err, in.finish())
	if err != nil {
		return err
	}
	if err := s.halt(ctx); err != nil {
		return err
	}
	defer s.applying.release()
	damage := s.DamageOf(id)
	err = cmp.Or(context.Cause(e.lifetime.Load()), s.Quarantined())
	if err != nil || damage == nil || s.engine(id) != e {
		return err
	}
	s.beginOutage(id, damage)
	g := e.generation.Load().Next()
	if err := in.moveTo(g); err != nil {
		return err
	}
	file, err := e.stateOf(g)
	if err == nil {
		_, err = s.checkPlace(id, g, file)
	}
	if err == nil && file.Base.Applied.Index > s.Applied() {
		err = fmt.Errorf("the copy has entry %d, which this node has not reached", file.Base.Applied.Index)
	}
	if err != nil {
		return errors.Join(err, g.Remove(), g.Upload().Remove())
	}
	s.announce(files.ByCopy, s.Applied(), []model.DatabaseID{id}, nil)
	err = e.replaceFile(g, file)
	e.isFreshCopy.Store(err == nil)
	return err
}

// replaceFile makes a complete generation the current one of a named database.
func (e *Engine) replaceFile(g files.Generation, file *system.State) error {
	h := e.txns.Lock(txn.End)
	defer h.Unlock()
	if err := g.Commit(wal.OS()); err != nil {
		return err
	}
	e.switchTo(h, g, file)
	return nil
}

// carry copies the file of a database to the family of a snapshot that lacks it. It may be the only intact one.
func (s *Set) carry(id model.DatabaseID, to files.Generation) (err error) {
	f, err := files.HoldFile(s.files(), id)
	if model.Damaged(err) {
		return nil
	} else if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	in, err := s.ReceiveCopy(f.Bytes + f.State.Upload.Have)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, in.Close()) }()
	if err := errors.Join(f.WriteCopy(s.root.lifetime.Load(), in), in.finish()); err != nil {
		return err
	}
	if err := in.moveTo(to); err != nil {
		return err
	}
	return to.Commit(wal.OS())
}
