package wal_test

import (
	"errors"
	"io"
	"io/fs"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"

	"github.com/rsqld/rsqld/raft/wal"
)

// logDir is the directory of the log on the simulated disk, which compares paths as text.
const logDir = string(filepath.Separator) + "wal"

const sector = 512

// disk is a wal.Files in memory. A crash loses unsynced changes: any subset of the written sectors of a file, its new
// size, and any subset of the changes of names in a directory.
type disk struct {
	mu      sync.Mutex
	chance  *rand.Rand
	live    map[string]*inode // the names that processes see
	durable map[string]*inode // the durable names
	// fault is called before every changing operation with the base of the name, and can make the operation fail.
	fault func(op, name string) error
}

// inode is the content of a file.
type inode struct {
	live    []byte
	durable []byte
	dirty   map[int]bool // sectors written since the last sync
	unread  map[int]bool // pages that are unreadable until they are overwritten completely
}

const page = 4096

func newDisk(seed uint64) *disk {
	return &disk{chance: rand.New(rand.NewPCG(seed, 7)), live: map[string]*inode{}, durable: map[string]*inode{}}
}

// crash returns the disk as a new process finds it after a power failure.
func (d *disk) crash() *disk {
	d.mu.Lock()
	defer d.mu.Unlock()
	after := newDisk(d.chance.Uint64())
	names := maps.Clone(d.durable)
	for name := range d.durable { // an unsynced removal may have become durable
		if d.live[name] == nil && d.chance.IntN(2) == 0 {
			delete(names, name)
		}
	}
	for name, node := range d.live { // an unsynced name may have become durable
		if d.chance.IntN(2) == 0 {
			for other, same := range names {
				if same == node {
					delete(names, other)
				}
			}
			names[name] = node
		}
	}
	for name, node := range names {
		size := len(node.live)
		if len(node.durable) != size && d.chance.IntN(2) == 0 {
			size = len(node.durable)
		}
		content := make([]byte, max(size, len(node.live)))
		copy(content, node.durable)
		for s := range node.dirty {
			if d.chance.IntN(2) == 0 {
				end := min((s+1)*sector, len(node.live))
				copy(content[min(s*sector, end):end], node.live[min(s*sector, end):end])
			}
		}
		content = content[:size]
		found := &inode{live: content, durable: slices.Clone(content), dirty: map[int]bool{}, unread: maps.Clone(node.unread)}
		after.live[name], after.durable[name] = found, found
	}
	return after
}

// set sets fault.
func (d *disk) set(fault func(op, name string) error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.fault = fault
}

// failOn makes an operation fail for all names that contain part.
func (d *disk) failOn(op, part string) {
	d.set(func(what, name string) error {
		if what == op && strings.Contains(name, part) {
			return errDisk
		}
		return nil
	})
}

// dieAfter makes all operations after the next n ones fail. The returned function returns the number of attempted
// operations.
func (d *disk) dieAfter(n int) (asked func() int) {
	count := 0
	d.set(func(string, string) error {
		if count++; count > n {
			return errDisk
		}
		return nil
	})
	return func() int {
		d.mu.Lock()
		defer d.mu.Unlock()
		return count
	}
}

func (d *disk) check(op, name string) error {
	if d.fault == nil {
		return nil
	}
	return d.fault(op, filepath.Base(name))
}

func (d *disk) Open(name string, flag int) (wal.File, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if flag&os.O_CREATE != 0 {
		if err := d.check("open", name); err != nil {
			return nil, err
		}
	}
	node := d.live[name]
	if node == nil {
		if flag&os.O_CREATE == 0 {
			return nil, fs.ErrNotExist
		}
		node = &inode{dirty: map[int]bool{}}
		d.live[name] = node
	}
	if flag&os.O_TRUNC != 0 {
		node.live = nil
		for s := 0; s*sector < len(node.durable); s++ {
			node.dirty[s] = true
		}
	}
	return &file{disk: d, node: node, name: name}, nil
}

func (d *disk) Remove(name string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if err := d.check("remove", name); err != nil {
		return err
	}
	if d.live[name] == nil {
		return fs.ErrNotExist
	}
	delete(d.live, name)
	return nil
}

func (d *disk) Rename(old, new string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if err := d.check("rename", new); err != nil {
		return err
	}
	if d.live[old] == nil {
		return fs.ErrNotExist
	}
	d.live[new] = d.live[old]
	delete(d.live, old)
	return nil
}

func (d *disk) List(dir string) (names []string, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for name := range d.live {
		if filepath.Dir(name) == dir {
			names = append(names, filepath.Base(name))
		}
	}
	slices.Sort(names)
	return names, nil
}

func (d *disk) MkdirAll(string) error { return nil }

func (d *disk) SyncDir(dir string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if err := d.check("syncdir", dir); err != nil {
		return err
	}
	maps.DeleteFunc(d.durable, func(name string, _ *inode) bool { return filepath.Dir(name) == dir })
	for name, node := range d.live {
		if filepath.Dir(name) == dir {
			d.durable[name] = node
		}
	}
	return nil
}

// bytes returns the size of the files whose names end in suffix.
func (d *disk) bytes(suffix string) (n int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for name, node := range d.live {
		if strings.HasSuffix(name, suffix) {
			n += len(node.live)
		}
	}
	return n
}

// holds reports whether there is a file with this base name.
func (d *disk) holds(base string) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	for name := range d.live {
		if filepath.Base(name) == base {
			return true
		}
	}
	return false
}

// segments returns the names of the log's segments, sorted.
func (d *disk) segments() (names []string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for name := range d.live {
		if strings.HasSuffix(name, ".wal") {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

type file struct {
	disk   *disk
	node   *inode
	name   string
	closed bool
}

func (f *file) ReadAt(p []byte, off int64) (int, error) {
	f.disk.mu.Lock()
	defer f.disk.mu.Unlock()
	if f.closed {
		return 0, fs.ErrClosed
	}
	if off >= int64(len(f.node.live)) {
		return 0, io.EOF
	}
	n := copy(p, f.node.live[off:])
	for at := int(off) / page; at*page < int(off)+n; at++ {
		if f.node.unread[at] {
			return max(0, at*page-int(off)), syscall.EIO
		}
	}
	if n < len(p) {
		return n, io.EOF
	}
	return n, nil
}

func (f *file) WriteAt(p []byte, off int64) (int, error) {
	f.disk.mu.Lock()
	defer f.disk.mu.Unlock()
	if err := f.disk.check("write", f.name); err != nil {
		return 0, err
	}
	for at := range f.node.unread {
		switch whole := int(off) <= at*page && min((at+1)*page, len(f.node.live)) <= int(off)+len(p); {
		case whole:
			delete(f.node.unread, at)
		case at*page < int(off)+len(p) && int(off) < (at+1)*page:
			return 0, syscall.EIO // the operating system would have to read the rest of the page
		}
	}
	if need := int(off) + len(p); need > len(f.node.live) {
		f.node.live = append(f.node.live, make([]byte, need-len(f.node.live))...)
	}
	copy(f.node.live[off:], p)
	for s := int(off) / sector; s*sector < int(off)+len(p); s++ {
		f.node.dirty[s] = true
	}
	return len(p), nil
}

func (f *file) Truncate(size int64) error {
	f.disk.mu.Lock()
	defer f.disk.mu.Unlock()
	if err := f.disk.check("truncate", f.name); err != nil {
		return err
	}
	if int(size) <= len(f.node.live) {
		f.node.live = f.node.live[:size]
	} else {
		f.node.live = append(f.node.live, make([]byte, int(size)-len(f.node.live))...)
	}
	return nil
}

func (f *file) Sync() error {
	f.disk.mu.Lock()
	defer f.disk.mu.Unlock()
	if err := f.disk.check("sync", f.name); err != nil {
		if f.disk.chance.IntN(2) == 0 { // like Linux: the data remain readable, but no later sync writes them
			clear(f.node.dirty)
		}
		return err
	}
	n := f.node
	n.durable = append(n.durable, make([]byte, max(0, len(n.live)-len(n.durable)))...)[:len(n.live)]
	for s := range n.dirty {
		end := min((s+1)*sector, len(n.live))
		copy(n.durable[min(s*sector, end):end], n.live[min(s*sector, end):end])
	}
	clear(n.dirty)
	return nil
}

func (f *file) Size() (int64, error) {
	f.disk.mu.Lock()
	defer f.disk.mu.Unlock()
	return int64(len(f.node.live)), nil
}

func (f *file) Close() error {
	f.disk.mu.Lock()
	defer f.disk.mu.Unlock()
	if f.closed {
		return fs.ErrClosed
	}
	f.closed = true
	return nil
}

var errDisk = errors.New("input/output error")
