package files

import (
	"os"
	"sync"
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

// Owed returns the bytes by which the files must still grow. It forgets those that have their size or are gone, so idle
// databases cost no system call.
func (d *Disk) Owed() (bytes int64) {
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
