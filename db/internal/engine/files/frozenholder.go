package files

import (
	"fmt"
	"os"
)

// errReleased ends a job whose space is needed.
var errReleased = fmt.Errorf("%w: the disk is full, and other work has needed the space of the pages that changed "+
	"meanwhile (limit disk.reserve)", ErrBackupSpace)

// FrozenHolder is the Holder of the frozen databases on a disk.
type FrozenHolder struct{ Disk *Disk }

// Spare implements Holder.
func (h FrozenHolder) Spare() (bytes int64) {
	for key := range h.Disk.scratches.Range {
		bytes += key.(*Scratch).spare()
	}
	return bytes
}

// Release implements Holder. It ends the largest jobs first, so that few fail.
func (h FrozenHolder) Release(bytes int64) {
	for bytes > 0 {
		var largest *Scratch
		var most int64
		for key := range h.Disk.scratches.Range {
			if spare := key.(*Scratch).spare(); spare > most {
				largest, most = key.(*Scratch), spare
			}
		}
		if largest == nil {
			return
		}
		largest.end(errReleased)
		bytes -= most
	}
}

// spare returns the space that the end of the job would free: that of many pages, and that of the databases which were
// dropped or replaced.
func (s *Scratch) spare() (bytes int64) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if s.err == nil && s.isLarge() {
		bytes = s.size
	}
	for name, origin := range s.links {
		kept, err := os.Stat(name)
		if now, gone := os.Stat(origin); err == nil && (gone != nil || !os.SameFile(kept, now)) {
			bytes += kept.Size()
		}
	}
	return bytes
}
