package sqlite

import (
	"errors"

	"golang.org/x/sys/unix"
)

// readDirect reads a file of the base VFS with O_DIRECT, for which the kernel first writes the changed pages of the
// range. It restores the flags, because SQLite passes descriptors on to later connections.
func readDirect(file uintptr, b []byte, offset int64) (n int, err error) {
	fd := uintptr(at[systemFile](file).Fh)
	flags, err := unix.FcntlInt(fd, unix.F_GETFL, 0)
	if err != nil {
		return 0, err
	}
	if _, err := unix.FcntlInt(fd, unix.F_SETFL, flags|unix.O_DIRECT); err != nil {
		return 0, errors.ErrUnsupported
	}
	for err = unix.EINTR; err == unix.EINTR; {
		n, err = unix.Pread(int(fd), b, offset)
	}
	if err == unix.EINVAL { // the device has larger blocks
		err = errors.ErrUnsupported
	}
	_, unrestored := unix.FcntlInt(fd, unix.F_SETFL, flags)
	return max(n, 0), errors.Join(err, unrestored)
}
