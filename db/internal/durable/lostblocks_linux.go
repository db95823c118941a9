package durable

import (
	"errors"
	"io/fs"
	"math"
	"os"
	"unsafe"

	"golang.org/x/sys/unix"
)

// clearLostBlocks turns the parts of a file that are neither on the disk nor in the page cache into holes, which they
// would be after a reboot. After a failed write, ext4 can still list such a part as delayed, and fails each read of it.
// An unreadable part that has a place on the disk may have been synced, and stays an error.
func clearLostBlocks(file *os.File) error {
	page := int64(os.Getpagesize())
	for _, e := range delayedExtents(file) {
		for offset := int64(e.logical); offset < int64(e.logical+e.length); offset += page {
			if _, err := file.ReadAt(make([]byte, 1), offset); !errors.Is(err, unix.EIO) {
				continue
			}
			if err := punchHole(file.Name(), offset, min(page, int64(e.logical+e.length)-offset)); err != nil {
				return err
			}
		}
	}
	return nil
}

func punchHole(path string, offset, length int64) error {
	file, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	err = unix.Fallocate(int(file.Fd()), unix.FALLOC_FL_PUNCH_HOLE|unix.FALLOC_FL_KEEP_SIZE, offset, length)
	if err != nil {
		err = &fs.PathError{Op: "fallocate", Path: path, Err: err}
	}
	return errors.Join(err, file.Close())
}

// extentMap and extent are struct fiemap and struct fiemap_extent of the ioctl FS_IOC_FIEMAP.
type (
	extentMap struct {
		start, length       uint64
		_, mapped, count, _ uint32
		extents             [128]extent
	}
	extent struct {
		logical, _, length, _, _ uint64
		flags, _, _, _           uint32
	}
)

// delayedExtents returns the parts of a file that have no place on the disk yet, as far as the file system tells.
func delayedExtents(file *os.File) (delayed []extent) {
	const fiemap, last, delalloc = 0xc020660b, 1, 4
	for m := new(extentMap); ; {
		m.length, m.count = math.MaxUint64-m.start, uint32(len(m.extents))
		_, _, errno := unix.Syscall(unix.SYS_IOCTL, file.Fd(), fiemap, uintptr(unsafe.Pointer(m)))
		if errno != 0 || m.mapped == 0 {
			return delayed
		}
		for _, e := range m.extents[:m.mapped] {
			if e.flags&delalloc != 0 {
				delayed = append(delayed, e)
			}
			if e.flags&last != 0 {
				return delayed
			}
			m.start = e.logical + e.length
		}
	}
}
