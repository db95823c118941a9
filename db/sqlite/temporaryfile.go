package sqlite

import (
	"fmt"
	"path/filepath"
	"sync/atomic"

	"modernc.org/libc"
	lib "modernc.org/sqlite/lib"
)

// TempSpace limits the temporary files of connections. SQLite calls its methods, which must not use a connection or
// panic.
type TempSpace interface {
	// Take is called before a temporary file grows by this number of bytes. If it returns an error, the statement fails
	// with this error.
	Take(bytes int64) error
	// Free returns space that was reserved with Take.
	Free(bytes int64)
}

// tempStep is the number of bytes by which the space of a temporary file grows.
const tempStep = 1 << 20

// temporaryFile is an open temporary file. It contains a part of a sort, a temporary table or index, or the journal of
// a savepoint. SQLite deletes it on close, or on Unix already on open.
type temporaryFile struct {
	layer
	vfs   *vfs
	name  uintptr // C memory; SQLite uses it until the file is closed
	taken int64   // bytes reserved with TempSpace.Take
	// isTree reports that the file belongs to a temporary B-tree of one statement.
	isTree bool
}

// tempNumber makes names unique within the process.
var tempNumber atomic.Int64

// openTemp opens a temporary file in the connection's directory.
func (v *vfs) openTemp(tls *libc.TLS, file uintptr, flags int32, outFlags uintptr) int32 {
	t := &temporaryFile{vfs: v, isTree: flags&lib.SQLITE_OPEN_TRANSIENT_DB != 0}
	// SQLite expects URI parameters after the name. Two zero bytes mean that there are none.
	t.name = allocString(tls, filepath.Join(v.tempDir, fmt.Sprintf("sqlite-%d", tempNumber.Add(1)))+"\x00")
	if t.name == 0 {
		at[lib.Tsqlite3_file](file).FpMethods = 0
		return lib.SQLITE_NOMEM
	}
	rc := v.openBase(tls, t.name, file, flags, outFlags)
	if rc != lib.SQLITE_OK || at[lib.Tsqlite3_file](file).FpMethods == 0 {
		release(tls, t.name)
		return rc
	}
	m := t.install(tls, file)
	if m == nil {
		defer release(tls, t.name)
		return abortOpen(tls, file)
	}
	m.FxClose = keepMethod(&t.layer, closeMethod(t.close))
	m.FxWrite = keepMethod(&t.layer, transferMethod(t.write))
	return lib.SQLITE_OK
}

// write implements xWrite.
func (t *temporaryFile) write(tls *libc.TLS, file, buffer uintptr, n int32, offset int64) int32 {
	if grows := offset + int64(n) - t.taken; t.vfs.tempSpace != nil && grows > 0 {
		grows = (grows + tempStep - 1) / tempStep * tempStep
		if err := t.vfs.tempSpace.Take(grows); err != nil {
			t.vfs.noSpace = err
			return lib.SQLITE_FULL
		}
		t.taken += grows
	}
	if t.isTree {
		spillTree(tls)
	}
	return function[transferMethod](t.base.FxWrite)(tls, file, buffer, n, offset)
}

// close implements xClose.
func (t *temporaryFile) close(tls *libc.TLS, file uintptr) int32 {
	rc := t.layer.close(tls, file)
	if t.taken > 0 {
		t.vfs.tempSpace.Free(t.taken)
	}
	release(tls, t.name)
	return rc
}
