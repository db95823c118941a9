package sqlite

import (
	"path/filepath"

	"modernc.org/libc"
	lib "modernc.org/sqlite/lib"
)

// FaultOp is a file operation that a test can make fail.
type FaultOp uint8

// The operations for which a FaultFunc is called. Reads through a memory map, which readers use, are not included.
const (
	FaultOpen FaultOp = iota + 1
	FaultRead
	FaultWrite
	FaultSync
	FaultTruncate
)

// String returns the name of the operation.
func (op FaultOp) String() string {
	switch op {
	case FaultOpen:
		return "open"
	case FaultRead:
		return "read"
	case FaultWrite:
		return "write"
	case FaultSync:
		return "sync"
	case FaultTruncate:
		return "truncate"
	}
	return "unknown"
}

// A FaultFunc is called before each file operation of a connection. It returns an extended result code to make the
// operation fail (for example CodeFull, or 778 for SQLITE_IOERR_WRITE), or 0. file is the base name, which is empty for
// a temporary file. offset and n are in bytes; for FaultTruncate, n is the new size. SQLite calls the function on the
// connection's goroutine: it must not use the connection and must not panic. Faults are intended for tests.
type FaultFunc func(op FaultOp, file string, offset int64, n int) (code int)

// A faultyFile is an open file of a connection with faults.
type faultyFile struct {
	layer
	name  string
	fault FaultFunc
}

// openFaulty opens a file and replaces its methods.
func (v *vfs) openFaulty(tls *libc.TLS, name, file uintptr, flags int32, outFlags uintptr) int32 {
	f := &faultyFile{fault: v.fault}
	if name != 0 {
		f.name = filepath.Base(goString(name))
	}
	if code := f.fault(FaultOpen, f.name, 0, 0); code != 0 {
		at[lib.Tsqlite3_file](file).FpMethods = 0
		return int32(code)
	}
	rc := v.openBase(tls, name, file, flags, outFlags)
	if rc != lib.SQLITE_OK || at[lib.Tsqlite3_file](file).FpMethods == 0 {
		return rc
	}
	m := f.install(tls, file)
	if m == nil {
		return abortOpen(tls, file)
	}
	m.FxRead = keepMethod(&f.layer, transferMethod(f.read))
	m.FxWrite = keepMethod(&f.layer, transferMethod(f.write))
	m.FxTruncate = keepMethod(&f.layer, truncateMethod(f.truncate))
	m.FxSync = keepMethod(&f.layer, syncMethod(f.sync))
	return lib.SQLITE_OK
}

func (f *faultyFile) read(tls *libc.TLS, file, buffer uintptr, n int32, offset int64) int32 {
	if code := f.fault(FaultRead, f.name, offset, int(n)); code != 0 {
		return int32(code)
	}
	return function[transferMethod](f.base.FxRead)(tls, file, buffer, n, offset)
}

func (f *faultyFile) write(tls *libc.TLS, file, buffer uintptr, n int32, offset int64) int32 {
	if code := f.fault(FaultWrite, f.name, offset, int(n)); code != 0 {
		return int32(code)
	}
	return function[transferMethod](f.base.FxWrite)(tls, file, buffer, n, offset)
}

func (f *faultyFile) truncate(tls *libc.TLS, file uintptr, size int64) int32 {
	if code := f.fault(FaultTruncate, f.name, 0, int(size)); code != 0 {
		return int32(code)
	}
	return function[truncateMethod](f.base.FxTruncate)(tls, file, size)
}

func (f *faultyFile) sync(tls *libc.TLS, file uintptr, flags int32) int32 {
	if code := f.fault(FaultSync, f.name, 0, 0); code != 0 {
		return int32(code)
	}
	return function[syncMethod](f.base.FxSync)(tls, file, flags)
}
