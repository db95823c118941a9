package migrate

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/rsqld/rsqld/db/datadir"
	"github.com/rsqld/rsqld/db/internal/durable"
	"github.com/rsqld/rsqld/raft/wal"
)

const (
	nodeFile   = "node.json"
	stagingDir = "migration.incomplete"
	// marker is the content of node.json while the files change places. The old program must refuse it: what it wrote from
	// here on would be lost.
	marker = `{"format": 1000, "note": "a migration is incomplete: start the node or repeat rsqld migrate"}` + "\n"
)

var (
	// replaced are the files that a migration replaces if it has staged them. node.json must be the last one.
	replaced = []string{"db", "wal", datadir.AdminFile, nodeFile}
	// obsolete are the files that have no meaning after a migration.
	obsolete = []string{"restore", "snapshots", datadir.QuarantineFile}
)

// resume moves the staged files to their places if node.json is the marker. Otherwise it removes what a migration has left. It
// can be repeated after a crash at any point.
func resume(d *datadir.Dir) error {
	content, err := os.ReadFile(d.File(nodeFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil // no node, so the files are not those of a migration
	}
	if err == nil && string(content) == marker {
		err = install(d)
	}
	if err == nil {
		err = os.RemoveAll(d.File(stagingDir))
	}
	if err != nil {
		return fmt.Errorf("completing the migration of %s: %w; correct this and try again", d.Path, err)
	}
	return nil
}

func install(d *datadir.Dir) error {
	if _, err := os.Stat(d.File(stagingDir, nodeFile)); err != nil {
		return fmt.Errorf("the converted files are missing: %w", err)
	}
	for _, name := range obsolete {
		if err := os.RemoveAll(d.File(name)); err != nil {
			return err
		}
	}
	reached("obsolete")
	for _, name := range replaced {
		staged, err := os.Stat(d.File(stagingDir, name))
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err == nil && staged.IsDir() { // a rename does not replace a directory
			if err = move(d, name, filepath.Join(stagingDir, "old-"+name)); errors.Is(err, fs.ErrNotExist) {
				err = nil
			}
		}
		if err == nil {
			err = move(d, filepath.Join(stagingDir, name), name)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// move renames a file into or out of the staging directory, durably.
func move(d *datadir.Dir, from, to string) error {
	if err := os.Rename(d.File(from), d.File(to)); err != nil {
		return err
	}
	reached("move to " + to)
	return errors.Join(d.Sync(), wal.OS().SyncDir(d.File(stagingDir)))
}

// syncTree makes a directory and everything in it durable.
func syncTree(root string) error {
	return filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if entry.IsDir() {
			return wal.OS().SyncDir(path)
		}
		file, err := os.OpenFile(path, os.O_RDWR, 0)
		if err != nil {
			return err
		}
		return errors.Join(file.Sync(), file.Close())
	})
}

// copyDatabase copies a closed database with its write-ahead log, if it has one.
func copyDatabase(from, to string) error {
	if err := durable.Create(from, to); err != nil {
		return err
	}
	if err := durable.Create(from+"-wal", to+"-wal"); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
