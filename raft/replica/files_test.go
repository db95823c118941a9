package replica_test

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"strings"
	"sync"
	"syscall"

	"github.com/rsqld/rsqld/raft/wal"
)

// files is a disk in memory that can stall and fail. Its content survives a restart of the replica.
type files struct {
	mu    sync.Mutex
	named map[string]*content
	// gate, if not nil, blocks every Sync until it is closed.
	gate chan struct{}
	// readGate does the same for every ReadAt.
	readGate chan struct{}
	// failing is the error of every Sync, or nil.
	failing error
	// full makes every write fail that would extend a file.
	full bool
	// most is the maximum so far of the total size of all files.
	most int
}

type content struct{ bytes []byte }

func newFiles() *files { return &files{named: make(map[string]*content)} }

// stall blocks all syncs until resume is called.
func (d *files) stall() (resume func()) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.gate = make(chan struct{})
	return d.resume
}

// stallReads blocks all reads until resume is called.
func (d *files) stallReads() (resume func()) {
	d.mu.Lock()
	defer d.mu.Unlock()
	gate := make(chan struct{})
	d.readGate = gate
	return func() { close(gate) }
}

// awaitReads returns when reads are not stalled.
func (d *files) awaitReads() {
	d.mu.Lock()
	gate := d.readGate
	d.mu.Unlock()
	if gate != nil {
		<-gate
	}
}

// resume ends a stall, if there is one.
func (d *files) resume() {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.gate != nil {
		close(d.gate)
		d.gate = nil
	}
}

func (d *files) fail(err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.failing = err
}

// fill sets whether the disk is full.
func (d *files) fill(full bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.full = full
}

func (d *files) Open(name string, flag int) (wal.File, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	name = clean(name)
	c := d.named[name]
	switch {
	case c == nil && flag&os.O_CREATE == 0:
		return nil, fmt.Errorf("opening %q: %w", name, fs.ErrNotExist)
	case c != nil && flag&os.O_EXCL != 0:
		return nil, fmt.Errorf("opening %q: %w", name, fs.ErrExist)
	case c == nil:
		c = &content{}
		d.named[name] = c
	case flag&os.O_TRUNC != 0:
		c.bytes = nil
	}
	return &file{d, c}, nil
}

func clean(name string) string { return path.Clean(strings.ReplaceAll(name, "\\", "/")) }

func (d *files) Remove(name string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.named[clean(name)] == nil {
		return fmt.Errorf("removing %q: %w", name, fs.ErrNotExist)
	}
	delete(d.named, clean(name))
	return nil
}

func (d *files) Rename(old, new string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	c := d.named[clean(old)]
	if c == nil {
		return fmt.Errorf("renaming %q: %w", old, fs.ErrNotExist)
	}
	delete(d.named, clean(old))
	d.named[clean(new)] = c
	return nil
}

func (d *files) List(dir string) ([]string, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	var names []string
	for name := range d.named {
		if path.Dir(name) == clean(dir) {
			names = append(names, path.Base(name))
		}
	}
	return names, nil
}

func (d *files) MkdirAll(string) error { return nil }
func (d *files) SyncDir(string) error  { return nil }

type file struct {
	disk *files
	*content
}

func (f *file) ReadAt(p []byte, off int64) (int, error) {
	f.disk.awaitReads()
	f.disk.mu.Lock()
	defer f.disk.mu.Unlock()
	if off >= int64(len(f.bytes)) {
		return 0, io.EOF
	}
	n := copy(p, f.bytes[off:])
	if n < len(p) {
		return n, io.EOF
	}
	return n, nil
}

func (f *file) WriteAt(p []byte, off int64) (int, error) {
	f.disk.mu.Lock()
	defer f.disk.mu.Unlock()
	if f.disk.full && off+int64(len(p)) > int64(len(f.bytes)) {
		return 0, syscall.ENOSPC
	}
	f.resize(max(off+int64(len(p)), int64(len(f.bytes))))
	f.disk.measure()
	return copy(f.bytes[off:], p), nil
}

func (f *file) Truncate(size int64) error {
	f.disk.mu.Lock()
	defer f.disk.mu.Unlock()
	if f.disk.full && size > int64(len(f.bytes)) {
		return syscall.ENOSPC
	}
	f.resize(size)
	f.disk.measure()
	return nil
}

// measure updates most. The caller holds d.mu.
func (d *files) measure() {
	sum := 0
	for _, c := range d.named {
		sum += len(c.bytes)
	}
	d.most = max(d.most, sum)
}

// peak returns the maximum so far of the total size of all files.
func (d *files) peak() int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.most
}

func (f *file) resize(size int64) {
	if more := size - int64(len(f.bytes)); more > 0 {
		f.bytes = append(f.bytes, make([]byte, more)...)
	}
	f.bytes = f.bytes[:size]
}

func (f *file) Sync() error {
	f.disk.mu.Lock()
	gate, err := f.disk.gate, f.disk.failing
	f.disk.mu.Unlock()
	if gate != nil {
		<-gate
	}
	return err
}

func (f *file) Size() (int64, error) {
	f.disk.mu.Lock()
	defer f.disk.mu.Unlock()
	return int64(len(f.bytes)), nil
}

func (f *file) Close() error { return nil }

var errIO = errors.New("input/output error")
