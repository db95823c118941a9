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
	d, err = lockToRead(Locate(path))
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

// copies is a temporary directory whose subdirectories replace those of a read-only one.
type copies struct {
	parent string
	names  []string
}

func (d *Dir) useCopies(names []string) error {
	for _, name := range names {
		source := d.File(name)
		if _, err := os.Stat(source); errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err := d.useCopy(name, source); err != nil {
			return fmt.Errorf("copying %s to $TMPDIR, because it is read-only: %w", source, err)
		}
	}
	return nil
}

func (d *Dir) useCopy(name, source string) error {
	if d.copies == nil {
		parent, err := os.MkdirTemp("", "rsqld-copy-")
		if err != nil {
			return err
		}
		d.copies = &copies{parent: parent}
	}
	d.copies.names = append(d.copies.names, name)
	return os.CopyFS(d.File(name), os.DirFS(source))
}
