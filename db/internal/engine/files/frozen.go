package files

import (
	"cmp"
	"errors"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/sqlite"
)

// ErrReplaced ends a copy of databases that were replaced meanwhile.
const ErrReplaced model.Interruption = "a database was replaced while it was copied"

// Frozen is the content of a database at one moment, for a job that may take hours: a consistency check, a backup or a
// snapshot. It keeps no transaction and no descriptor open, see sqlite.Frozen. It remains readable if the database is
// dropped or replaced, provided that the file system has hard links.
type Frozen struct {
	generation Generation
	scratch    *Scratch
	// link is a name for the file in the directory of snapshots, at which there may be no file.
	link string
	// ready is closed when pages or err is set.
	ready chan struct{}
	pages *sqlite.Frozen
	err   error
}

// Freeze keeps what a connection to a generation sees in its read transaction, and closes the connection soon. It does
// not wait for the disk, so the applier may call it. The caller must close the result before the Scratch.
func Freeze(g Generation, snapshot *sqlite.Conn, scratch *Scratch) *Frozen {
	f := &Frozen{generation: g, scratch: scratch, ready: make(chan struct{})}
	path, isLinked := g.File(), false
	if f.link, isLinked = scratch.link(path); isLinked {
		path = f.link
	}
	go func() {
		defer close(f.ready)
		if scratch.BypassesCache {
			f.err = snapshot.BypassCache()
		}
		if f.err == nil {
			f.pages, f.err = sqlite.Freeze(snapshot, path, scratch)
		}
		f.err = errors.Join(f.err, snapshot.Close())
	}()
	return f
}

// Wait waits until the transaction has ended. It returns the reason why the content is not readable, or nil.
func (f *Frozen) Wait() error {
	<-f.ready
	return cmp.Or(f.scratch.Err(), f.err)
}

// ReadAt implements io.ReaderAt. It may be called concurrently.
func (f *Frozen) ReadAt(b []byte, offset int64) (int, error) {
	if err := f.Wait(); err != nil {
		return 0, err
	}
	n, err := f.pages.ReadAt(b, offset)
	return n, f.explain(err)
}

// Query calls read with a connection to the content. If a page was not readable, it returns the reason instead of what
// read has made of that, so that the end of a Scratch is never taken for damage.
func (f *Frozen) Query(read func(*sqlite.Conn) error) error {
	if err := f.Wait(); err != nil {
		return err
	}
	overlay, err := f.pages.View()
	if err != nil {
		return f.explain(err)
	}
	defer overlay.Close()
	o := sqlite.CheckpointOptions()
	o.View = overlay
	conn, err := sqlite.Open(f.link, model.Options(f.generation.Version, o)) // no write-ahead log has that name
	if err == nil {
		conn, err = holdSnapshot(conn)
	}
	if err == nil {
		err = errors.Join(read(conn), conn.Close())
	}
	return cmp.Or(overlay.Err(), err)
}

// explain returns the reason why the file has lost its name, if that is the error.
func (f *Frozen) explain(err error) error {
	if errors.Is(err, sqlite.ErrReplaced) {
		return cmp.Or(f.scratch.Err(), error(ErrReplaced))
	}
	return err
}

// Close ends the saving of pages, and lets a database that was removed meanwhile free its space.
func (f *Frozen) Close() {
	if <-f.ready; f.pages != nil {
		f.pages.Close()
	}
	f.scratch.unlink(f.link)
}
