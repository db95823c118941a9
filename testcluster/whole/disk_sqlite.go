package whole

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"syscall"

	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/raft/wal"
)

// databaseFiles reports the operations of SQLite's writer to a disk. The files of named databases have paths, and those
// of default only base names. Therefore writes to default count as durable while it has two generations.
type databaseFiles struct {
	disk *disk

	mu sync.Mutex // guards known
	// known contains the files that were found since SQLite has last opened one. A search for each page would take a fifth
	// of a run.
	known map[string]databaseFile
}

// databaseFile is a file of the database, with its key in disk.undo.
type databaseFile struct {
	wal.File
	name string
}

func newDatabaseFiles(d *disk) *databaseFiles {
	return &databaseFiles{disk: d, known: make(map[string]databaseFile)}
}

// fault is the [sqlite.FaultFunc] of the database.
func (d *databaseFiles) fault(op sqlite.FaultOp, file string, offset int64, n int) (code int) {
	if file == "" || op == sqlite.FaultRead {
		return 0
	}
	var err error
	if op == sqlite.FaultOpen {
		err = d.opening(file)
	} else if full, _ := d.disk.begin(); full && op == sqlite.FaultWrite {
		return sqlite.CodeFull
	} else {
		err = d.record(op, file, offset, int64(n))
	}
	if err == syscall.EIO { // of disk.sync
		return sqlite.CodeIOErr
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		panic(fmt.Sprintf("recording the %v of %s: %v", op, file, err))
	}
	return 0
}

// paths returns the files that a name may refer to.
func (d *databaseFiles) paths(file string) ([]string, error) {
	if filepath.IsAbs(file) {
		return []string{file}, nil
	}
	return filepath.Glob(filepath.Join(d.disk.dir, "db", "*", file))
}

// opening is called before SQLite opens a file. A new file does not inherit the writes to a deleted one with its path.
func (d *databaseFiles) opening(file string) error {
	if filepath.IsAbs(file) {
		if _, err := os.Stat(file); errors.Is(err, fs.ErrNotExist) {
			d.disk.synced(d.disk.within(file))
		}
	}
	return d.forget()
}

// record reports a write, a truncation or a sync to the disk.
func (d *databaseFiles) record(op sqlite.FaultOp, file string, offset, n int64) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	f, known := d.known[file]
	if !known {
		paths, err := d.paths(file)
		if len(paths) != 1 {
			for _, path := range paths {
				d.disk.synced(d.disk.within(path))
			}
			if op == sqlite.FaultSync {
				return d.disk.sync(file)
			}
			return err
		}
		if f.File, err = d.disk.Files.Open(paths[0], 0); err != nil {
			return err
		}
		f.name = d.disk.within(paths[0])
		d.known[file] = f
	}
	switch op {
	case sqlite.FaultWrite:
		return d.disk.replace(f.name, f, offset, n)
	case sqlite.FaultTruncate:
		return d.disk.replace(f.name, f, n, 1<<40)
	}
	return d.disk.sync(f.name)
}

// forget closes the known files.
func (d *databaseFiles) forget() (err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, f := range d.known {
		err = errors.Join(err, f.Close())
	}
	clear(d.known)
	return err
}
