package files

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/system"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/snapshot"
)

// HeldFile is the content of a database at one moment.
type HeldFile struct {
	ID         model.DatabaseID
	Generation Generation
	// State has the row of _rsqld_meta and the upload. bytes is the size of the pages.
	State system.State
	Bytes int64
	// Conn is in a read transaction. Freeze replaces it by Frozen.
	Conn   *sqlite.Conn
	Frozen *Frozen
	// Upload contains the uploaded bytes, or is nil if there are none.
	Upload *os.File
}

// HoldFile opens the current content of a database without its engine. The caller must close the result.
func HoldFile(files Named, id model.DatabaseID) (*HeldFile, error) {
	g, err := files.Find(id)
	if err != nil {
		return nil, err
	}
	conn, err := g.Open(sqlite.CheckpointOptions())
	if err != nil {
		return nil, fmt.Errorf("opening %s: %w", g.File(), g.AsDamage(err))
	}
	return Hold(id, g, conn)
}

// Hold is HoldFile for a new connection to a generation, which the result owns. After an error it is closed.
func Hold(id model.DatabaseID, g Generation, conn *sqlite.Conn) (_ *HeldFile, err error) {
	f := &HeldFile{ID: id, Generation: g}
	f.Conn, err = holdSnapshot(conn)
	if err != nil {
		return nil, fmt.Errorf("opening %s: %w", g.File(), g.AsDamage(err))
	}
	f.Bytes, err = model.DatabaseSize(f.Conn)
	err = errors.Join(err, f.State.LoadMeta(f.Conn), f.State.LoadUpload(f.Conn))
	if err == nil && f.State.Upload.First != 0 {
		f.Upload, err = os.Open(g.Upload().File())
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("reading %s: %w", g.File(), g.AsDamage(err)), f.Close())
	}
	return f, nil
}

// Freeze ends the read transaction, and keeps its content.
func (f *HeldFile) Freeze(scratch *Scratch) {
	f.Conn, f.Frozen = nil, Freeze(f.Generation, f.Conn, scratch)
}

// copyUpload returns a copy of the uploaded bytes. They do not change until a restore makes them the database, which
// the caller must exclude afterwards.
func (f *HeldFile) copyUpload(to *Scratch) (io.ReaderAt, error) {
	return to.Copy(io.NewSectionReader(f.Upload, 0, f.State.Upload.Have), f.State.Upload.Have)
}

func (f *HeldFile) Close() (err error) {
	if f.Conn != nil {
		err = f.Conn.Close()
	}
	if f.Frozen != nil {
		f.Frozen.Close()
	}
	if f.Upload != nil {
		err = errors.Join(err, f.Upload.Close())
	}
	return err
}

// WriteCopy writes the pages and the upload of a file that is not frozen, in the layout of Content.AddSingle.
func (f *HeldFile) WriteCopy(ctx context.Context, to io.Writer) error {
	w := &ImageWriter{To: cancelableWriter{ctx, to}}
	if err := snapshot.WritePages(f.Conn, w); err != nil || f.Upload == nil {
		return err
	}
	if err := w.padTo(snapshot.Behind(w.offset)); err != nil {
		return err
	}
	_, err := io.CopyN(w, f.Upload, f.State.Upload.Have)
	return err
}
