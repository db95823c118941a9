package sqlite

import "syscall"

// outOfSpace returns false because the base VFS of Windows reports a full disk itself.
func outOfSpace(uintptr) bool { return false }

// lastErrno returns the last error of the system for a file of the base VFS.
func lastErrno(file uintptr) syscall.Errno { return syscall.Errno(at[systemFile](file).FlastErrno) }
