package cli

import (
	"io/fs"
	"path/filepath"
	"sync"
	"syscall"
	"testing"
	"time"
)

// allocated returns the bytes that the files below a directory take on the disk. It skips those that vanish meanwhile.
func allocated(dir string) (bytes int64) {
	inodes := make(map[uint64]int64) // a file may be renamed meanwhile
	_ = filepath.WalkDir(dir, func(path string, _ fs.DirEntry, _ error) error {
		var stat syscall.Stat_t
		if syscall.Lstat(path, &stat) == nil {
			inodes[stat.Ino] = stat.Blocks * 512
		}
		return nil
	})
	for _, size := range inodes {
		bytes += size
	}
	return bytes
}

func TestPeakOfArchiveRestore(t *testing.T) {
	// The rows do not compress, a snapshot pads them, and the last ones are only in the log.
	store := archiveOf(t, rowsIn("default", 17), "database create shop", rowsIn("shop", 17), "archive snapshot",
		"database create late", rowsIn("late", 6))
	const size, margin = 40 << 20, foundingLogBytes + 4<<20
	disk := t.TempDir()
	t.Setenv("TMPDIR", disk)
	var peak int64
	var sampling sync.WaitGroup
	done := make(chan struct{})
	sampling.Go(func() {
		for tick := time.Tick(2 * time.Millisecond); ; {
			select {
			case <-tick:
				peak = max(peak, allocated(disk))
			case <-done:
				return
			}
		}
	})
	w := withNodes("archive restore " + store + " --data " + filepath.Join(disk, "new"))
	code := w.run()
	close(done)
	sampling.Wait()
	if code != 0 || peak < size || peak > size*22/10+margin {
		t.Errorf("%d MiB take %d MiB, and the command exits with %d: %s", size>>20, peak>>20, code, w.err.String())
	}
}
