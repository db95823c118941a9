package datadir

import (
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// isUnchanged reports true only if the path names the held directory. Each write asks that, so it does without the
// allocations of os.Stat.
func (p *place) isUnchanged() bool {
	if p.held == nil {
		return false
	}
	if p.rawPath == nil {
		p.rawPath = append([]byte(p.path), 0)
	}
	var now unix.Statx_t
	from := unix.AT_FDCWD
	_, _, failed := syscall.Syscall6(unix.SYS_STATX, uintptr(from), uintptr(unsafe.Pointer(&p.rawPath[0])),
		unix.AT_NO_AUTOMOUNT, unix.STATX_INO, uintptr(unsafe.Pointer(&now)), 0)
	held := p.info.Sys().(*syscall.Stat_t)
	return failed == 0 && now.Ino == held.Ino && unix.Mkdev(now.Dev_major, now.Dev_minor) == uint64(held.Dev)
}
