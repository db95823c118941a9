package durable

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"sync"
	"sync/atomic"

	"github.com/rsqld/rsqld/raft/wal"
)

// ErrSyncFailed is wrapped by the error of a Fuse that has tripped.
var ErrSyncFailed = errors.New("the disk has failed a sync")

// A Fuse ends all changes of a node's live data at the first sync that fails. Linux reports a lost write only once, and
// then treats its pages as written. A repeated sync would succeed, and a checkpoint or a compaction would remove the
// last copy of those pages.
//
// Its methods may be called concurrently.
type Fuse struct {
	err     atomic.Pointer[error]
	tripped chan struct{}

	// syncing contains the paths of the running syncs. The lock of ended guards it.
	syncing map[string]bool
	ended   *sync.Cond
}

// NewFuse returns a Fuse that has not tripped.
func NewFuse() *Fuse {
	return &Fuse{tripped: make(chan struct{}), syncing: make(map[string]bool), ended: sync.NewCond(new(sync.Mutex))}
}

// Tripped returns a channel that is closed at the first failure.
func (f *Fuse) Tripped() <-chan struct{} { return f.tripped }

// Err returns the first failure, or nil. f may be nil.
func (f *Fuse) Err() error {
	if f == nil || f.err.Load() == nil {
		return nil
	}
	return *f.err.Load()
}

// Trip records the outcome of the sync of a path, and returns Err. A nil Fuse returns the outcome.
func (f *Fuse) Trip(path string, outcome error) error {
	if f == nil {
		return outcome
	}
	if outcome != nil {
		err := fmt.Errorf("%w of %s: %w", ErrSyncFailed, path, outcome)
		if f.err.CompareAndSwap(nil, &err) {
			close(f.tripped)
		}
	}
	return f.Err()
}

// Sync runs the sync of a file unless the Fuse has tripped, and returns Err. The syncs of one file take turns: a new
// descriptor does not get an error that another one has received, so its success must not overtake that failure.
func (f *Fuse) Sync(path string, sync func() error) error {
	f.ended.L.Lock()
	for f.syncing[path] {
		f.ended.Wait()
	}
	f.syncing[path] = true
	f.ended.L.Unlock()
	defer func() {
		f.ended.L.Lock()
		defer f.ended.L.Unlock()
		delete(f.syncing, path)
		f.ended.Broadcast()
	}()
	if err := f.Err(); err != nil {
		return err
	}
	return f.Trip(path, sync())
}

// Files returns a file system whose failed syncs trip the Fuse, and which then opens, syncs, renames and removes
// nothing. A file that is opened with os.O_TRUNC is exempt, because a retry writes all of it again.
func (f *Fuse) Files(files wal.Files) wal.Files { return fusedFiles{files, f} }

type fusedFiles struct {
	wal.Files
	fuse *Fuse
}

func (f fusedFiles) Open(name string, flag int) (wal.File, error) {
	if err := f.fuse.Err(); err != nil {
		return nil, err
	}
	file, err := f.Files.Open(name, flag)
	if err != nil || flag&os.O_TRUNC != 0 {
		return file, err
	}
	return fusedFile{file, name, f.fuse}, nil
}

func (f fusedFiles) Remove(name string) error {
	if err := f.fuse.Err(); err != nil {
		return err
	}
	return f.Files.Remove(name)
}

func (f fusedFiles) Rename(old, name string) error {
	if err := f.fuse.Err(); err != nil {
		return err
	}
	return f.Files.Rename(old, name)
}

func (f fusedFiles) SyncDir(dir string) error {
	if err := f.fuse.Err(); err != nil {
		return err
	}
	err := f.Files.SyncDir(dir)
	if failed, is := errors.AsType[*fs.PathError](err); is && failed.Op == "open" {
		return err // no sync has begun, for example for lack of descriptors
	}
	return f.fuse.Trip(dir, err)
}

type fusedFile struct {
	wal.File
	path string
	fuse *Fuse
}

func (f fusedFile) Sync() error { return f.fuse.Sync(f.path, f.File.Sync) }
