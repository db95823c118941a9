package writer

import (
	"errors"
	"io/fs"
	"os"
)

// openFile identifies a file that SQLite has open. It stays usable when it loses its name, until it is closed.
type openFile struct {
	path string
	info fs.FileInfo
}

func identify(path string) (openFile, error) {
	info, err := os.Stat(path)
	return openFile{path, info}, err
}

// isLost reports whether the path leads to no file or to another one. Other errors prove nothing.
func (f openFile) isLost() bool {
	now, err := os.Stat(f.path)
	return errors.Is(err, fs.ErrNotExist) || err == nil && !os.SameFile(f.info, now)
}

// identifyFiles must follow the first read, which opens the write-ahead log.
func (w *Writer) identifyFiles(path string) (err error) {
	w.file, err = identify(path)
	if err == nil {
		w.logFile, err = identify(path + "-wal")
	}
	return err
}

// LostFiles reports whether the database file and its write-ahead log were deleted, moved or replaced.
func (w *Writer) LostFiles() (database, log bool) { return w.file.isLost(), w.logFile.isLost() }
