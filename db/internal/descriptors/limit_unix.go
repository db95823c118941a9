//go:build unix

package descriptors

import "syscall"

// Limit returns the number of files that the process may open, but at most Enough.
func Limit() int {
	var limit syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit); err != nil {
		return Enough // a sandbox hides the limit
	}
	return int(min(limit.Cur, Enough))
}
