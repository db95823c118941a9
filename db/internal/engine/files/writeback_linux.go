package files

import (
	"errors"
	"os"

	"golang.org/x/sys/unix"
)

// StartWriteback makes the kernel begin to write the changed pages of a file to the disk. It does not wait for the
// result, so the kernel still reports a failure to the next sync of another descriptor.
func StartWriteback(path string) error {
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	err = unix.SyncFileRange(int(file.Fd()), 0, 0, unix.SYNC_FILE_RANGE_WRITE)
	return errors.Join(os.NewSyscallError("sync_file_range", err), file.Close())
}
