package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
)

// OpenToRead is OpenExisting for a caller that does not change the state of the node. It also opens a read-only
// directory, which is what a disk becomes after errors. writable names the subdirectories that cannot be read without
// writing, such as that of SQLite's files: File then leads to temporary copies of them.
func OpenToRead(path string, writable ...string) (*Dir, Node, error) {
	d, self, err := OpenExisting(path)
	if !errors.Is(err, syscall.EROFS) && !errors.Is(err, fs.ErrPermission) {
		return d, self, err
	}
	d, err = lockToRead(path)
	if err != nil {
		return nil, self, err
	}
	self, err = ReadNode(d.File("node.json"))
	if err == nil {
		err = d.useCopies(writable)
	}
	if err != nil {
		return nil, self, errors.Join(err, d.Close())
	}
	return d, self, nil
}

// lockToRead locks a read-only directory, because a node may still run on it.
func lockToRead(path string) (*Dir, error) {
	lock, err := os.Open(filepath.Join(path, "LOCK"))
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return &Dir{Path: path}, nil
	case err != nil:
		return nil, fmt.Errorf("opening the data directory's lock: %w", err)
	}
	return lockWith(path, lock)
}

func (d *Dir) useCopies(names []string) error {
	d.copies = make(map[string]string)
	for _, name := range names {
		source := d.File(name)
		if _, err := os.Stat(source); errors.Is(err, fs.ErrNotExist) {
			continue
		}
		temp, err := os.MkdirTemp("", "rsqld-copy-")
		if err == nil {
			d.copies[name] = temp
			err = os.CopyFS(d.File(name), os.DirFS(source))
		}
		if err != nil {
			return fmt.Errorf("copying %s to $TMPDIR, because it is read-only: %w", source, err)
		}
	}
	return nil
}
