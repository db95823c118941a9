//go:build unix

package sqlite

import "syscall"

// outOfSpace reports whether the last write to a file of the base VFS failed because a quota or the limit on the size
// of files was exceeded. SQLite itself recognizes only ENOSPC. All three are temporary conditions: the write succeeds
// when there is space again, and another copy of the database does not help.
func outOfSpace(file uintptr) bool {
	switch lastErrno(file) {
	case syscall.EDQUOT, syscall.EFBIG:
		return true
	}
	return false
}

// lastErrno returns the last error of the system for a file of the base VFS.
func lastErrno(file uintptr) syscall.Errno { return syscall.Errno(at[systemFile](file).FlastErrno) }
