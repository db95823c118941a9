//go:build unix

package datadir

import (
	"errors"
	"os"
	"syscall"
)

// LockFile takes an exclusive lock that ends with the process. It does not wait, but returns ErrInUse.
func LockFile(file *os.File) error {
	err := syscall.Flock(int(file.Fd()), syscall.LOCK_EX|syscall.LOCK_NB)
	if errors.Is(err, syscall.EWOULDBLOCK) {
		return ErrInUse
	}
	return err
}
