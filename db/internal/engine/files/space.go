package files

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"

	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/raft/wal"
)

// fullErrors contains the errors of a full disk that do not come from SQLite.
var fullErrors = []error{wal.ErrNoRoom, ErrBackupSpace, ErrTrialSpace, ErrTempSpace, syscall.EFBIG}

// Full reports whether err means that the disk is full.
func Full(err error) bool {
	if failed, ok := errors.AsType[*sqlite.Error](err); ok && failed.Code == sqlite.CodeFull && !failed.TableFull {
		return true
	}
	return wal.IsFull(err) || slices.ContainsFunc(fullErrors, func(full error) bool { return errors.Is(err, full) })
}

// ErrBackupSpace reports that a copy of the database would leave too little free disk space on the node.
var ErrBackupSpace = errors.New("not enough room for a copy of the database")

// ErrTempSpace reports that the temporary files of a read, trial or transaction exceed their limit or the disk space.
var ErrTempSpace = errors.New("not enough room for temporary files")

// ErrTrialSpace ends a trial, a rehearsal or a transaction whose changes do not fit on the disk of this node.
var ErrTrialSpace = errors.New("no space for the changes of the request")

// Unmeasured is the free space and the size of a file system that reports no blocks, such as ramfs. Everything fits
// into it, and sums with it do not overflow.
const Unmeasured = 1 << 60

func FreeSpace(dir string) (int64, error) {
	free, _, err := DiskSpace(dir)
	return free, err
}

// Disk is the space of a node for writes, copies and temporary files.
type Disk struct {
	// Dir is the directory of the database default, and SnapshotDir that of snapshots and backups.
	Dir, SnapshotDir string
	// Reserve is the number of bytes that must stay free.
	Reserve int64
	// FreeSpace returns the free bytes in a directory. Tests replace it.
	FreeSpace func(dir string) (int64, error)
	// Holders give space back.
	Holders Holders
	// Guard is asked before files are created. It may be nil.
	Guard Guard

	// usage is the argument of SetUsage, or nil.
	usage    atomic.Pointer[func() string]
	promises promises
	// claiming is held while a copy claims its space.
	claiming sync.Mutex
	// claimed is the number of bytes that running copies have yet to write.
	claimed atomic.Int64
	// scratches contains each open *Scratch as a key.
	scratches sync.Map
}

// Free returns the free bytes beside the databases that will remain after all checkpoints.
func (d *Disk) Free() (int64, error) { return d.freeIn(d.Dir) }

func (d *Disk) freeIn(dir string) (int64, error) {
	owed := d.Owed() // first, so that what a running checkpoint writes is counted twice instead of not at all
	free, err := d.FreeSpace(dir)
	return max(0, free-owed), err
}

// missing returns by how much the free space in a directory is less than so many bytes, or 0 if it is unknown.
func (d *Disk) missing(dir string, bytes int64) int64 {
	free, err := d.freeIn(dir)
	if err != nil {
		return 0
	}
	return bytes - free
}

// Provide lets the holders release what is missing for so many free bytes, and returns the free bytes afterwards.
func (d *Disk) Provide(keeps Rank, bytes int64) (free int64, err error) {
	return d.provideIn(d.Dir, keeps, bytes)
}

func (d *Disk) provideIn(dir string, keeps Rank, bytes int64) (int64, error) {
	if free, err := d.freeIn(dir); err != nil || free >= bytes {
		return free, err
	}
	d.Holders.Release(keeps, func() int64 { return d.missing(dir, bytes) })
	return d.freeIn(dir)
}

// RefillReserve lets the holders release what they have of the reserve.
func (d *Disk) RefillReserve() {
	d.Holders.Refill(AllHolders, func() int64 { return d.missing(d.Dir, d.Reserve) })
}

// CheckRoom returns an error if a file of this size beside the databases would fill the disk. The error calls the file
// what. It releases nothing.
func (d *Disk) CheckRoom(what string, bytes int64) error { return d.checkRoomIn(d.Dir, what, bytes) }

// MakeRoom lets the holders release the space for a file, and returns the error of CheckRoom if it is not free at once.
func (d *Disk) MakeRoom(what string, bytes int64) error {
	return d.makeRoomIn(d.Dir, what, AllHolders, bytes)
}

func (d *Disk) makeRoomIn(dir, what string, keeps Rank, bytes int64) error {
	if free, err := d.provideIn(dir, keeps, bytes+d.Reserve); err != nil || free >= bytes+d.Reserve {
		return err
	}
	return d.checkRoomIn(dir, what, bytes)
}

func (d *Disk) checkRoomIn(dir, what string, bytes int64) error {
	free, err := d.freeIn(dir)
	if err == nil && free < bytes+d.Reserve {
		err = fmt.Errorf("%w: %d MiB are free in %s, and the %s takes %d MiB and leaves %d%s", ErrBackupSpace,
			free>>20, dir, what, bytes>>20, d.Reserve>>20, d.UsageClause())
	}
	return err
}

// SetUsage sets the function that lists what takes the space. It must not wait for a writer.
func (d *Disk) SetUsage(list func() string) { d.usage.Store(&list) }

// UsageClause returns the end of an error that names what takes the space. It is empty outside of a node.
func (d *Disk) UsageClause() string {
	if list := d.usage.Load(); list != nil {
		return "; the disk holds " + (*list)()
	}
	return ""
}

// TempDir returns the directory of the temporary files of SQLite and of the rows of transactions.
func (d *Disk) TempDir() string { return filepath.Join(d.Dir, "tmp") }

// CreateTemp creates a temporary file, which the caller removes.
func (d *Disk) CreateTemp() (*os.File, error) {
	if err := check(d.Guard); err != nil {
		return nil, err
	}
	return os.CreateTemp(d.TempDir(), "spool-*")
}

// EmptyTempDir creates the directory of temporary files and removes files of an earlier process.
func (d *Disk) EmptyTempDir() error {
	if err := os.RemoveAll(d.TempDir()); err != nil {
		return fmt.Errorf("removing old temporary files: %w", err)
	}
	if err := os.MkdirAll(d.TempDir(), directoryPerm); err != nil {
		return fmt.Errorf("creating the directory of temporary files: %w", err)
	}
	return nil
}

// DatabaseBytes returns the size of a database file and its write-ahead log, as far as they exist.
func DatabaseBytes(path string) (bytes int64) {
	for _, name := range []string{path, path + "-wal"} {
		if info, err := os.Stat(name); err == nil {
			bytes += info.Size()
		}
	}
	return bytes
}
