package durable

import (
	"errors"
	"io/fs"
	"os"

	"golang.org/x/sys/unix"
)

func dropPages(file *os.File) error {
	// The kernel keeps changed pages, so they are written first. Those that the disk refuses are dropped like the ones
	// that it has refused before: no sync has succeeded for either.
	_ = unix.SyncFileRange(int(file.Fd()), 0, 0, unix.SYNC_FILE_RANGE_WRITE_AND_WAIT)
	err := unix.Fadvise(int(file.Fd()), 0, 0, unix.FADV_DONTNEED)
	if err != nil && !errors.Is(err, errors.ErrUnsupported) {
		return &fs.PathError{Op: "fadvise", Path: file.Name(), Err: err}
	}
	return clearLostBlocks(file)
}
