package whole

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"sync"

	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/raft/wal"
)

// databaseFiles reports the operations of SQLite's writer to a disk. SQLite passes the name of a file without its
// directory. Therefore writes count as durable while the name is ambiguous, because there are two generations of the
// database.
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
		err = d.forget()
	} else if full, _ := d.disk.begin(); full && op == sqlite.FaultWrite {
		return sqlite.CodeFull
	} else {
		err = d.record(op, file, offset, int64(n))
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		panic(fmt.Sprintf("recording the %v of %s: %v", op, file, err))
	}
	return 0
}

// record reports a write, a truncation or a sync to the disk.
func (d *databaseFiles) record(op sqlite.FaultOp, file string, offset, n int64) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	f, known := d.known[file]
	if !known {
		paths, err := filepath.Glob(filepath.Join(d.disk.dir, "db", "*", file))
		if len(paths) != 1 {
			for _, path := range paths {
				d.disk.synced(d.disk.within(path))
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
	d.disk.synced(f.name)
	return nil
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
