package wholefile

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"sync"

	"github.com/rsqld/rsqld/db/userfile"
	"github.com/rsqld/rsqld/raft/wal"
)

// partialPattern is the suffix of the temporary name of an incomplete file.
const partialPattern = ".*.partial"

// File is an incomplete file. On Unix, only its owner can read it.
type File struct {
	*os.File
	path  string
	force bool // replace an existing file
	// dropsJournals permits the removal of its journals.
	dropsJournals bool
	// unsynced is the number of bytes since the last sync began.
	unsynced int
	// syncing has at most one sync, which runs beside the next writes. syncErr keeps its error, which the system reports
	// only once.
	syncing sync.WaitGroup
	syncErr error
}

// syncBytes is how much is written between two syncs. A single sync of gigabytes would stop the log of a node on the
// same disk for seconds.
const syncBytes = 8 << 20

// Write appends to the file.
func (w *File) Write(b []byte) (int, error) {
	n, err := w.File.Write(b)
	w.unsynced += n
	if err != nil || w.unsynced < syncBytes {
		return n, err
	}
	if err := w.awaitSync(); err != nil {
		return n, err
	}
	w.unsynced = 0
	w.syncing.Go(func() { w.syncErr = w.Sync() })
	return n, nil
}

func (w *File) awaitSync() error {
	w.syncing.Wait()
	return w.syncErr
}

// ReadFrom keeps io.Copy from going around Write.
func (w *File) ReadFrom(r io.Reader) (int64, error) { return io.Copy(struct{ io.Writer }{w}, r) }

// Create creates a file. It fails if the file or a journal of SQLite for it exists, unless force is set.
// The caller must call Finish or Drop.
func Create(path string, force bool) (*File, error) {
	w := &File{path: path, force: force, dropsJournals: force}
	if err := w.vacant(); err != nil {
		return nil, err
	}
	var err error
	dir, base := filepath.Split(path)
	if dir == "" {
		dir = "."
	}
	if w.File, err = os.CreateTemp(dir, base+partialPattern); err != nil {
		return nil, fmt.Errorf("creating %s: %w", path, err)
	}
	return w, nil
}

// Restart is Create with force for a job that may be repeated after a crash. The temporary name is always the same, so
// the file of an interrupted attempt is removed. No attempt leaves a journal, so one is an error.
func Restart(path string) (*File, error) {
	if err := CheckJournals(path); err != nil {
		return nil, err
	}
	part := path + ".part"
	if err := os.Remove(part); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	file, err := os.OpenFile(part, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return nil, err
	}
	return &File{File: file, path: path, force: true}, nil
}

// vacant returns an error if the name is in use and the file must not be replaced.
func (w *File) vacant() error {
	taken, err := os.Lstat(w.path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
	case err != nil:
		return fmt.Errorf("looking for %s: %w", w.path, err)
	case taken.IsDir():
		return fmt.Errorf("%s is a directory", w.path)
	case !taken.Mode().IsRegular():
		return fmt.Errorf("%s is not a regular file; use - for stdout", w.path)
	case !w.force:
		return fmt.Errorf("%s exists: use --force to replace it when the new file is complete", w.path)
	}
	if !w.dropsJournals {
		return CheckJournals(w.path)
	}
	_, _, err = journalsOf(w.path)
	return err
}

// Finish makes the file durable and renames it.
func (w *File) Finish() error {
	err := errors.Join(w.awaitSync(), w.Sync(), w.Close())
	if err == nil {
		err = w.vacant() // another program may have created the file meanwhile
	}
	if err == nil && w.dropsJournals {
		err = removeWithJournals(w.path)
	}
	if err == nil {
		err = os.Rename(w.Name(), w.path)
	}
	if err != nil {
		return errors.Join(fmt.Errorf("writing %s: %w", w.path, err), os.Remove(w.Name()))
	}
	return wal.OS().SyncDir(filepath.Dir(userfile.Joinable(w.path)))
}

// Drop removes the incomplete file.
func (w *File) Drop() error { return errors.Join(w.awaitSync(), w.Close(), os.Remove(w.Name())) }
