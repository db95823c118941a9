package files

import (
	"bufio"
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
	// Conn is in a read transaction. It is nil while the content is only in the temporary file at copyPath.
	Conn     *sqlite.Conn
	copyPath string
	// Upload contains the uploaded bytes, or is nil if there are none.
	Upload *os.File
}

// HoldFile opens the current content of a database without its engine. The caller must close the result.
func HoldFile(files Named, id model.DatabaseID) (_ *HeldFile, err error) {
	f := &HeldFile{ID: id}
	f.Generation, err = files.Find(id)
	if err != nil {
		return nil, err
	}
	f.Conn, err = OpenSnapshotReader(f.Generation)
	if err != nil {
		return nil, fmt.Errorf("opening %s: %w", f.Generation.File(), f.Generation.AsDamage(err))
	}
	f.Bytes, err = model.DatabaseSize(f.Conn)
	err = errors.Join(err, f.State.LoadMeta(f.Conn), f.State.LoadUpload(f.Conn))
	if err == nil && f.State.Upload.First != 0 {
		f.Upload, err = os.Open(f.Generation.Upload().File())
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("reading %s: %w",
			f.Generation.File(), f.Generation.AsDamage(err)), f.Close())
	}
	return f, nil
}

// SetAside copies the content to a temporary file of the node, and closes the connection.
func (f *HeldFile) SetAside(d *Disk) error {
	if err := d.CheckRoom("copy", f.Bytes); err != nil {
		return err
	}
	file, err := d.CreateTemp()
	if err != nil {
		return err
	}
	to, conn := bufio.NewWriterSize(file, 64<<10), f.Conn
	f.Conn, f.copyPath = nil, file.Name()
	return errors.Join(snapshot.WritePages(conn, to), to.Flush(), file.Close(), conn.Close())
}

// OpenCopy opens the file of SetAside.
func (f *HeldFile) OpenCopy() error {
	conn, err := sqlite.Open(f.copyPath, model.Options(f.Generation.Version, sqlite.CheckpointOptions()))
	if err == nil {
		f.Conn, err = holdSnapshot(conn)
	}
	return err
}

func (f *HeldFile) Close() (err error) {
	if f.Conn != nil {
		err = f.Conn.Close()
	}
	if f.Upload != nil {
		err = errors.Join(err, f.Upload.Close())
	}
	if f.copyPath != "" {
		RemoveDatabase(f.copyPath)
	}
	return err
}

// WriteCopy writes the copy of the database.
func (f *HeldFile) WriteCopy(to io.Writer) error {
	w := &ImageWriter{To: to}
	if err := snapshot.WritePages(f.Conn, w); err != nil || f.Upload == nil {
		return err
	}
	if err := w.padTo(snapshot.Behind(w.offset)); err != nil {
		return err
	}
	_, err := io.CopyN(w, f.Upload, f.State.Upload.Have)
	return err
}
