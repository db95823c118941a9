package model

import (
	"errors"
	"syscall"

	"github.com/rsqld/rsqld/db/sqlite"
)

// environmentError marks an error of the disk, the memory or the operating system.
type environmentError struct{ error }

func (e environmentError) Unwrap() error { return e.error }

// OfEnvironment marks the error of an operation that only the environment can fail. It returns nil for nil.
func OfEnvironment(err error) error {
	if err == nil {
		return nil
	}
	return environmentError{err}
}

// Environmental reports whether the disk, the memory or the operating system has refused something. A node retries an
// entry only after such an error.
//
// SQL alone can cause SQLITE_BUSY, SQLITE_READONLY and SQLITE_NOMEM, so these codes are no proof.
func Environmental(err error) bool {
	if errors.As(err, new(environmentError)) || errors.As(err, new(syscall.Errno)) {
		return true
	}
	failed, is := errors.AsType[*sqlite.Error](err)
	return is && (failed.Limit != nil || failed.Code == sqlite.CodeIOErr || failed.Code == sqlite.CodeCantOpen ||
		failed.Code == sqlite.CodeFull && !failed.TableFull)
}
