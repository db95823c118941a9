package sqlite

import (
	"errors"
	"sync/atomic"
)

// ErrFdatasyncUnavailable exists so that programs compile. No function returns it.
var ErrFdatasyncUnavailable = errors.New("sqlite: this system has no fdatasync")

var fdatasync atomic.Bool

// Fdatasync tunes files, and has no effect. It returns the previous value.
func Fdatasync(on bool) (previous bool, err error) { return fdatasync.Swap(on), nil }

// FdatasyncEnabled returns the value of Fdatasync.
func FdatasyncEnabled() bool { return fdatasync.Load() }
