package files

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

// WatchFiles returns a function that reports whether the database file and its write-ahead log were deleted, moved or
// replaced since. A connection must keep both open.
func (g Generation) WatchFiles() (lost func() (database, log bool), _ error) {
	file, fileErr := identify(g.File())
	log, logErr := identify(g.File() + "-wal")
	if err := errors.Join(fileErr, logErr); err != nil {
		return nil, err
	}
	return func() (bool, bool) { return file.isLost(), log.isLost() }, nil
}
