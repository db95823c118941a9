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
	// Yield is Keeper.Yield, or nil.
	Yield func(bytes int64) bool
	// Guard is asked before files are created. It may be nil.
	Guard Guard

	promises promises
	// claiming is held while a copy claims its space.
	claiming sync.Mutex
	// claimed is the number of bytes that running copies have yet to write.
	claimed atomic.Int64
	// scratches contains each open *Scratch as a key.
	scratches sync.Map
}

// Free returns the free bytes beside the databases that will remain after all checkpoints.
func (d *Disk) Free() (int64, error) {
	owed := d.Owed() // first, so that what a running checkpoint writes is counted twice instead of not at all
	free, err := d.FreeSpace(d.Dir)
	return max(0, free-owed), err
}

// CheckRoom returns an error if a file of this size beside the databases would fill the disk. The error calls the file
// what.
func (d *Disk) CheckRoom(what string, bytes int64) error { return d.checkRoomIn(d.Dir, what, bytes) }

func (d *Disk) checkRoomIn(dir, what string, bytes int64) error {
	owed := d.Owed()
	free, err := d.FreeSpace(dir)
	free = max(0, free-owed)
	if missing := bytes + d.Reserve - free; err == nil && missing > 0 && (d.Yield == nil || !d.Yield(missing)) {
		err = fmt.Errorf("%w: %d MiB are free in %s, and the %s takes %d MiB and leaves %d", ErrBackupSpace,
			free>>20, dir, what, bytes>>20, d.Reserve>>20)
	}
	return err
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
