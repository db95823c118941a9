package sim

import (
	"fmt"
	"io"
	"io/fs"
	"slices"
)

// inode is a file or a directory.
type inode struct {
	dir *directory // nil for a file

	// content is the content that processes read, in whole sectors. The bytes after size are zero.
	content []byte
	size    int

	// undo describes the difference between content and the durable content. It contains the extents that were written
	// since the last sync, oldest first, and saved contains the bytes that they replaced. Most writes are synced
	// immediately, so the cost is one copy of the replaced bytes per write.
	undo  []extent
	saved []byte
	// sizes contains the size before each change since the last sync, oldest first.
	sizes []int

	// stale contains the durable content of the sectors that a failed sync has dropped, by offset: content has newer
	// data, but no later sync writes them. It is nil if there are none.
	stale map[int][]byte
	// bad contains the offsets of unreadable sectors.
	bad map[int]bool
	// newest contains the extents that the last sync has written.
	newest []extent

	// seen is the number of the last crash that has processed this file.
	seen uint64
}

// extent is a written part of a file: the bytes from off to end-1, in the sectors from from to to-1 (all are offsets).
// The previous content of the sectors begins at saved[at]. If at is negative, the extent was after the end of the file
// and contained zeros.
type extent struct {
	off, end, from, to, at int
}

func extentOf(off, end int) extent {
	return extent{off: off, end: end, from: off - off%sector, to: roundUp(end)}
}

func roundUp(n int) int { return (n + sector - 1) / sector * sector }

func (n *inode) clean() bool { return len(n.undo) == 0 && len(n.sizes) == 0 }

// before returns the previous content of the extent's sectors.
func (n *inode) before(e extent) []byte {
	if e.at < 0 {
		return make([]byte, e.to-e.from)
	}
	return n.saved[e.at : e.at+e.to-e.from]
}

// save stores the content that a write of the bytes off to end-1 will replace.
func (n *inode) save(off, end int) {
	e := extentOf(off, end)
	if e.from >= roundUp(n.size) {
		e.at = -1
	} else {
		e.at = len(n.saved)
		n.saved = append(n.saved, n.content[e.from:min(e.to, len(n.content))]...)
		n.saved = append(n.saved, make([]byte, e.to-e.from-(len(n.saved)-e.at))...)
	}
	n.undo = append(n.undo, e)
	if len(n.stale)+len(n.bad) == 0 {
		return
	}
	for s := e.from; s < e.to; s += sector {
		if old := n.stale[s]; old != nil && e.at >= 0 {
			copy(n.saved[e.at+s-e.from:], old)
		}
		delete(n.stale, s)
		delete(n.bad, s)
	}
}

// splits reports whether a write of the bytes off to end-1 covers only a part of an unreadable sector.
func (n *inode) splits(off, end int) bool {
	first, last := off/sector*sector, end/sector*sector
	return n.bad[first] && off > first || n.bad[last] && end > last && end < n.size
}

// write changes the content. Processes can read it immediately, but it is not durable.
func (n *inode) write(d *Disk, p []byte, off int) {
	if len(p) == 0 {
		return
	}
	if n.clean() {
		d.unsynced++
	}
	end := off + len(p)
	n.save(off, end)
	n.grow(end)
	copy(n.content[off:], p)
	if end > n.size {
		n.resize(d, end)
	}
}

// truncate changes the size. The change is not durable.
func (n *inode) truncate(d *Disk, size int) {
	if size == n.size {
		return
	}
	if n.clean() {
		d.unsynced++
	}
	if size < n.size {
		n.save(size, n.size)
		clear(n.content[size:])
	}
	n.grow(size)
	n.resize(d, size)
}

func (n *inode) grow(size int) {
	if need := roundUp(size); need > len(n.content) {
		n.content = append(n.content, make([]byte, need-len(n.content))...)
	}
}

func (n *inode) resize(d *Disk, size int) {
	n.sizes = append(n.sizes, n.size)
	d.used += size - n.size
	n.size = size
}

// settle makes all changes durable.
func (n *inode) settle(d *Disk) {
	if n.clean() {
		return
	}
	d.unsynced--
	if len(n.undo) > 0 {
		n.newest = append(n.newest[:0], n.undo...)
		for _, e := range n.undo {
			d.remember(n, e)
		}
	}
	n.undo, n.saved, n.sizes = n.undo[:0], n.saved[:0], n.sizes[:0]
}

// forget executes a failed sync that drops data: some of the sectors become durable, and the others will never be
// written. Changes of the size are recorded in the journal of the file system and wait for the next sync.
func (n *inode) forget(d *Disk) {
	platter := n.resolve(d, d.odds(), 0)
	for _, e := range n.undo {
		for s := e.from; s < e.to && s < len(n.content); s += sector {
			if old := platter[s : s+sector]; string(old) != string(n.content[s:s+sector]) {
				if n.stale == nil {
					n.stale = map[int][]byte{}
				}
				n.stale[s] = slices.Clone(old)
			}
		}
	}
	n.undo, n.saved = n.undo[:0], n.saved[:0]
	if n.clean() {
		d.unsynced--
	}
}

// file is an open file of one process. It implements wal.File.
type file struct {
	disk   *Disk
	node   *inode
	life   uint64
	closed bool
}

func (f *file) alive() error {
	switch {
	case f.life != f.disk.life || f.disk.dead:
		return ErrCrashed
	case f.closed:
		return fs.ErrClosed
	}
	return nil
}

func (f *file) ReadAt(p []byte, off int64) (int, error) {
	if err := f.alive(); err != nil {
		return 0, err
	}
	n := f.node
	if off < 0 {
		return 0, fmt.Errorf("reading at offset %d", off)
	}
	if f.disk.happens(f.disk.faults.Read) {
		return 0, fmt.Errorf("reading at %d: %w", off, ErrIO)
	}
	if off >= int64(n.size) {
		return 0, io.EOF
	}
	end := min(int(off)+len(p), n.size)
	if len(n.bad) > 0 {
		for s := int(off) - int(off)%sector; s < end; s += sector {
			if n.bad[s] {
				return 0, fmt.Errorf("reading sector at %d: %w", s, ErrIO)
			}
		}
	}
	read := copy(p, n.content[off:end])
	if read < len(p) {
		return read, io.EOF
	}
	return read, nil
}

func (f *file) WriteAt(p []byte, off int64) (int, error) {
	if err := f.alive(); err != nil {
		return 0, err
	}
	if off < 0 {
		return 0, fmt.Errorf("writing at offset %d", off)
	}
	d, n := f.disk, f.node
	within, err := d.begin()
	if err != nil {
		return 0, err
	}
	part, at := len(p), int(off)
	switch {
	case within:
		err = ErrCrashed
	case d.happens(d.faults.Write):
		err = fmt.Errorf("writing at %d: %w", off, ErrIO)
	case n.splits(at, at+len(p)):
		return 0, fmt.Errorf("writing at %d to a part of an unreadable sector: %w", off, ErrIO)
	case d.capacity > 0 && d.used+max(0, at+len(p)-n.size) > d.capacity:
		return 0, fmt.Errorf("writing %d bytes at %d, %d of %d are used: %w", len(p), off, d.used, d.capacity, ErrNoSpace)
	}
	if err != nil && len(p) > 0 {
		// The write is executed completely or up to the boundary of a sector.
		part = min(len(p), max(0, roundUp(at+d.chance.IntN(len(p)+1))-at))
	}
	n.write(d, p[:part], at)
	return part, err
}

func (f *file) Truncate(size int64) error {
	if err := f.alive(); err != nil {
		return err
	}
	if size < 0 {
		return fmt.Errorf("truncating to %d", size)
	}
	d := f.disk
	within, err := d.begin()
	if err != nil {
		return err
	}
	if d.capacity > 0 && size > int64(f.node.size) && d.used+int(size)-f.node.size > d.capacity {
		return fmt.Errorf("growing to %d bytes, %d of %d are used: %w", size, d.used, d.capacity, ErrNoSpace)
	}
	f.node.truncate(d, int(size))
	if within {
		return ErrCrashed
	}
	return nil
}

func (f *file) Sync() error {
	if err := f.alive(); err != nil {
		return err
	}
	d := f.disk
	switch within, err := d.begin(); {
	case err != nil:
		return err
	case within:
		return ErrCrashed // the following crash determines which part is durable
	case d.happens(d.faults.Sync):
		if d.happens(d.faults.Drop) {
			f.node.forget(d)
		}
		return fmt.Errorf("syncing: %w", ErrIO)
	}
	f.node.settle(d)
	return nil
}

func (f *file) Size() (int64, error) {
	if err := f.alive(); err != nil {
		return 0, err
	}
	return int64(f.node.size), nil
}

// Close of a file of a dead process succeeds, because the operating system has closed it.
func (f *file) Close() error {
	if f.closed {
		return fs.ErrClosed
	}
	f.closed = true
	return nil
}
