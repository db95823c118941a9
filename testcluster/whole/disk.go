package whole

import (
	"errors"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/rsqld/rsqld/raft/wal"
)

// disk stores what each write since the last sync of a file has replaced, so that a power failure can undo the writes.
// It is the [wal.Files] of a node's log, and [databaseFiles] reports the operations of SQLite to it. Changes of
// file names, and files of snapshots, are always durable.
type disk struct {
	wal.Files
	dir   string
	fault *syncFault
	// syncTime is the duration of each sync of the log, in nanoseconds.
	syncTime atomic.Int64

	mu   sync.Mutex            // guards the fields below; held during a crash, so that no operation begins
	undo map[string][]replaced // by the path relative to dir, oldest first
	// death is called before the operation at which left becomes 0. It may be nil.
	death func()
	left  int
	// full reports that files cannot grow, and broken that the log cannot be synced.
	full, broken bool
	// hung is nil, or a channel on which the syncs of the log wait.
	hung chan struct{}
}

// replaced is the content that a write has replaced.
type replaced struct {
	offset int64
	old    []byte
	size   int64 // previous size of the file
}

func newDisk(dir string, fault *syncFault) *disk {
	return &disk{Files: wal.OS(), dir: dir, fault: fault, undo: make(map[string][]replaced)}
}

// begin counts an operation and returns the current faults.
func (d *disk) begin() (full, broken bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.left--; d.left <= 0 && d.death != nil {
		d.death()
		d.death = nil
	}
	return d.full, d.broken
}

// set sets the faults.
func (d *disk) set(full, broken bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.full, d.broken = full, broken
}

// hang makes the syncs of the log wait until the result is called.
func (d *disk) hang() (release func()) {
	d.mu.Lock()
	defer d.mu.Unlock()
	hung := make(chan struct{})
	d.hung = hung
	return sync.OnceFunc(func() { close(hung) })
}

// space returns the free space and the size of the disk.
func (d *disk) space() (free, size int64, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	size = 64 << 30
	if !d.full {
		free = size
	}
	return free, size, nil
}

// within returns the path relative to dir, which is the key in undo. It is the same in a copy of the directory.
func (d *disk) within(path string) string {
	name, err := filepath.Rel(d.dir, path)
	if err != nil {
		panic(err) // the log's paths begin with its directory
	}
	return name
}

// replace stores n bytes at offset before they are replaced. name is the key of the file in undo.
func (d *disk) replace(name string, f wal.File, offset, n int64) error {
	size, err := f.Size()
	if err != nil {
		return err
	}
	old := make([]byte, max(0, min(n, size-offset)))
	if _, err := f.ReadAt(old, offset); err != nil && err != io.EOF {
		return err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.undo[name] = append(d.undo[name], replaced{offset, old, size})
	return nil
}

func (d *disk) synced(name string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	delete(d.undo, name)
}

// survivors returns how many of the unsynced writes to a file survive a power failure. name is a key of disk.undo.
type survivors func(name string, unsynced int) int

// isNamed reports whether a key of disk.undo is an SQLite file of a named database.
func isNamed(name string) bool {
	return strings.HasPrefix(name, filepath.Join("db", "databases")) && strings.HasPrefix(filepath.Base(name), databaseName)
}

// lose undoes the newest writes to each file in dir, a copy of the directory. It returns the number of undone writes by the key
// of the file. The caller holds mu.
func (d *disk) lose(dir string, survive survivors) (lost map[string]int, err error) {
	lost = make(map[string]int)
	for _, name := range slices.Sorted(maps.Keys(d.undo)) {
		writes := d.undo[name]
		kept := survive(name, len(writes))
		f, err := os.OpenFile(filepath.Join(dir, name), os.O_RDWR, 0)
		if errors.Is(err, fs.ErrNotExist) {
			continue // it was removed in the meantime
		}
		if err != nil {
			return lost, err
		}
		for _, r := range slices.Backward(writes[kept:]) {
			_, failed := f.WriteAt(r.old, r.offset)
			err = errors.Join(err, failed, f.Truncate(r.size))
			lost[name]++
		}
		if err = errors.Join(err, f.Close()); err != nil {
			return lost, err
		}
	}
	return lost, nil
}

// Open implements [wal.Files].
func (d *disk) Open(name string, flag int) (wal.File, error) {
	f, err := d.Files.Open(name, flag)
	if err != nil {
		return nil, err
	}
	return &diskFile{f, d, d.within(name)}, nil
}

// Rename implements [wal.Files].
func (d *disk) Rename(old, name string) error {
	d.begin()
	d.mu.Lock()
	writes, has := d.undo[d.within(old)]
	delete(d.undo, d.within(old))
	delete(d.undo, d.within(name))
	if has {
		d.undo[d.within(name)] = writes
	}
	d.mu.Unlock()
	return d.Files.Rename(old, name)
}

// Remove implements [wal.Files].
func (d *disk) Remove(name string) error {
	d.begin()
	d.synced(d.within(name))
	return d.Files.Remove(name)
}

// SyncDir implements [wal.Files].
func (d *disk) SyncDir(dir string) error { return d.sync(d.within(dir)) }

// diskFile is a file of the log.
type diskFile struct {
	wal.File
	disk *disk
	name string // the key in undo
}

// WriteAt implements [wal.File].
func (f *diskFile) WriteAt(b []byte, offset int64) (int, error) {
	if full, _ := f.disk.begin(); full {
		return 0, syscall.ENOSPC
	}
	if err := f.disk.replace(f.name, f.File, offset, int64(len(b))); err != nil {
		return 0, err
	}
	return f.File.WriteAt(b, offset)
}

// Truncate implements [wal.File].
func (f *diskFile) Truncate(size int64) error {
	f.disk.begin()
	if err := f.disk.replace(f.name, f.File, size, 1<<40); err != nil {
		return err
	}
	return f.File.Truncate(size)
}

// Sync implements [wal.File]. It does not sync the real file, because only undo decides what a power failure loses.
func (f *diskFile) Sync() error {
	if _, broken := f.disk.begin(); broken {
		return syscall.EIO
	}
	f.disk.mu.Lock()
	hung := f.disk.hung
	f.disk.mu.Unlock()
	if hung != nil {
		<-hung
	}
	time.Sleep(time.Duration(f.disk.syncTime.Load()))
	return f.disk.sync(f.name)
}
