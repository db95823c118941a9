//go:build unix

package files

import (
	"fmt"

	"golang.org/x/sys/unix"
)

// DiskSpace returns how many bytes this process may still write to the file system of a directory, and the size of the
// file system.
func DiskSpace(dir string) (free, size int64, err error) {
	var stat unix.Statfs_t
	if err := unix.Statfs(dir, &stat); err != nil {
		return 0, 0, fmt.Errorf("reading the free space of %s: %w", dir, err)
	}
	if stat.Blocks == 0 && stat.Bavail == 0 {
		return Unmeasured, Unmeasured, nil
	}
	return int64(stat.Bavail) * blockBytes(&stat), int64(stat.Blocks) * blockBytes(&stat), nil
}
