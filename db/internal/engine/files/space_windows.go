package files

import (
	"fmt"

	"golang.org/x/sys/windows"
)

// DiskSpace returns how many bytes this process may still write to the file system of a directory, and the size of the
// file system.
func DiskSpace(dir string) (free, size int64, err error) {
	name, err := windows.UTF16PtrFromString(dir)
	if err != nil {
		return 0, 0, fmt.Errorf("reading the free space of %q: %w", dir, err)
	}
	var available, total uint64
	if err := windows.GetDiskFreeSpaceEx(name, &available, &total, nil); err != nil {
		return 0, 0, fmt.Errorf("reading the free space of %s: %w", dir, err)
	}
	return int64(available), int64(total), nil
}
