package sqlite3

import (
	"syscall"

	rsqld "github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/standin"
)

// ErrNoMask selects the primary part of an extended code.
const ErrNoMask = 0xff

// ErrNo is a primary result code of SQLite.
type ErrNo int

func (n ErrNo) Error() string { return standin.CodeText(int(n)) }

// Extend returns the extended code with a number.
func (n ErrNo) Extend(number int) ErrNoExtended { return ErrNoExtended(number<<8 | int(n)) }

// ErrNoExtended is an extended result code of SQLite.
type ErrNoExtended int

func (n ErrNoExtended) Error() string { return ErrNo(n & ErrNoMask).Error() }

// Error is an error that has a code of SQLite.
type Error struct {
	Code         ErrNo
	ExtendedCode ErrNoExtended
	// SystemErrno is zero in the errors of this package, because the program has no file.
	SystemErrno syscall.Errno

	cause *rsqld.Error // nil if the program has made the Error
}

func (e Error) Error() string {
	switch {
	case e.cause != nil:
		return e.cause.Message
	case e.SystemErrno != 0:
		return e.Code.Error() + ": " + e.SystemErrno.Error()
	}
	return e.Code.Error()
}

// SQLOffset returns the position of the wrong token in the text in bytes, or -1.
func (e Error) SQLOffset() int {
	if e.cause == nil {
		return -1
	}
	return e.cause.Offset
}

// Unwrap returns the error of rsqld's driver.
func (e Error) Unwrap() error {
	if e.cause == nil {
		return nil
	}
	return e.cause
}

// Is reports whether target is one of the codes of e.
func (e Error) Is(target error) bool {
	if !since(54) {
		return false
	}
	return target == e.Code || target == e.ExtendedCode || e.SystemErrno != 0 && target == e.SystemErrno
}

// As stores a code of e in a target of its type.
func (e Error) As(target any) bool {
	if !since(54) {
		return false
	}
	if code, is := target.(*ErrNo); is {
		*code = e.Code
	} else if extended, is := target.(*ErrNoExtended); is {
		*extended = e.ExtendedCode
	} else if errno, is := target.(*syscall.Errno); is && e.SystemErrno != 0 {
		*errno = e.SystemErrno
	} else {
		return false
	}
	return true
}
