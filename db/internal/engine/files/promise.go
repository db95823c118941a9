package files

import (
	"io"
	"os"
	"sync"

	"github.com/rsqld/rsqld/snapshot"
)

// promises contains the sizes that database files must reach at their next checkpoints.
type promises struct {
	mu    sync.Mutex
	sizes map[string]int64 // by path
}

// Promise sets the size in bytes of a database whose newest pages may be only in the write-ahead log. The space that
// its file still lacks is no longer free: without it the log could never be emptied, and not even a deletion would fit.
func (d *Disk) Promise(file string, size int64) {
	p := &d.promises
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.sizes == nil {
		p.sizes = make(map[string]int64)
	}
	p.sizes[file] = size
}

// WriteCopy copies so many bytes to a file in SnapshotDir, unless they would fill the disk. What it has yet to write is
// no longer free for writes and other copies.
func (d *Disk) WriteCopy(to io.Writer, from io.ReaderAt, size int64) error {
	err := d.claim(size)
	if err != nil && d.Holders.Await() {
		err = d.claim(size)
	}
	if err != nil {
		return err
	}
	left, buffer := size, make([]byte, min(size, snapshot.ChunkSize))
	defer func() { d.claimed.Add(-left) }()
	for left > 0 {
		b := buffer[:min(left, int64(len(buffer)))]
		if _, err := from.ReadAt(b, size-left); err != nil {
			return err
		}
		if _, err := to.Write(b); err != nil {
			return err
		}
		left -= int64(len(b))
		d.claimed.Add(-int64(len(b)))
	}
	return nil
}

func (d *Disk) claim(bytes int64) error {
	d.claiming.Lock()
	defer d.claiming.Unlock()
	err := d.makeRoomIn(d.SnapshotDir, "copy", ExceptFeeds, bytes)
	if err == nil {
		d.claimed.Add(bytes)
	}
	return err
}

// Owed returns the bytes by which the databases and their copies must still grow. It forgets the files that have their
// size or are gone, so idle databases cost no system call.
func (d *Disk) Owed() (bytes int64) {
	bytes = d.claimed.Load()
	p := &d.promises
	p.mu.Lock()
	defer p.mu.Unlock()
	for file, size := range p.sizes {
		if info, err := os.Stat(file); err == nil && info.Size() < size {
			bytes += size - info.Size()
		} else {
			delete(p.sizes, file)
		}
	}
	return bytes
}
