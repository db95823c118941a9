package sqlite

import (
	"sync"
	"time"
	"unsafe"

	"modernc.org/libc"
	lib "modernc.org/sqlite/lib"
)

// The signatures of file methods (https://sqlite.org/c3ref/io_methods.html).
type (
	closeMethod    = func(tls *libc.TLS, file uintptr) int32
	transferMethod = func(tls *libc.TLS, file, buffer uintptr, n int32, offset int64) int32
	truncateMethod = func(tls *libc.TLS, file uintptr, size int64) int32
	syncMethod     = func(tls *libc.TLS, file uintptr, flags int32) int32
	sizeMethod     = func(tls *libc.TLS, file, size uintptr) int32
	controlMethod  = func(tls *libc.TLS, file uintptr, op int32, arg uintptr) int32
)

// A layer replaces some methods of an open file until the file is closed. A file can have several layers. Each one calls
// the methods of the one below it, and the lowest one calls those of the base VFS.
type layer struct {
	base  *lib.Tsqlite3_io_methods // the methods below the layer
	table uintptr                  // the methods of the layer, in C memory
	keep  []any                    // the closures to which table points
}

// layers contains the layers of all open files, and thereby keeps their closures reachable.
var layers sync.Map // *layer → struct{}

// install adds the layer to a file that was just opened, and returns a copy of the file's methods, in which the caller
// replaces some. A replacement of xClose must call l.close. If there is no memory, install returns nil and the file is
// unchanged.
func (l *layer) install(tls *libc.TLS, file uintptr) *lib.Tsqlite3_io_methods {
	if l.table = alloc(tls, int(unsafe.Sizeof(lib.Tsqlite3_io_methods{}))); l.table == 0 {
		return nil
	}
	f := at[lib.Tsqlite3_file](file)
	l.base = at[lib.Tsqlite3_io_methods](f.FpMethods)
	m := at[lib.Tsqlite3_io_methods](l.table)
	*m = *l.base
	m.FxClose = keepMethod(l, closeMethod(l.close))
	layers.Store(l, struct{}{})
	f.FpMethods = l.table
	return m
}

// keepMethod returns the C function pointer of a method, which is valid until the file of the layer is closed.
func keepMethod[F any](l *layer, f F) uintptr {
	l.keep = append(l.keep, f)
	return pointer(f)
}

// close implements xClose.
func (l *layer) close(tls *libc.TLS, file uintptr) int32 {
	rc := function[closeMethod](l.base.FxClose)(tls, file)
	at[lib.Tsqlite3_file](file).FpMethods = 0
	layers.Delete(l)
	release(tls, l.table)
	return rc
}

// abortOpen closes a file for whose layer there is no memory, and returns the result of xOpen. SQLite does not close a
// file after an error of xOpen.
func abortOpen(tls *libc.TLS, file uintptr) int32 {
	f := at[lib.Tsqlite3_file](file)
	function[closeMethod](at[lib.Tsqlite3_io_methods](f.FpMethods).FxClose)(tls, file)
	f.FpMethods = 0
	return lib.SQLITE_NOMEM
}

// Pace limits how much a connection that writes much, such as a checkpointer, writes between two syncs. A single sync
// after a gigabyte of writes delays every other sync on the disk, including those of the Raft log, by a fraction of a
// second.
type Pace struct {
	// Bytes is the number of bytes that are written to the database file between two syncs.
	Bytes int64
	// Pause is called after each of these syncs with its duration, and may wait. It may be nil. SQLite calls it on the
	// connection's goroutine: it must not use the connection and must not panic.
	Pause func(took time.Duration)
}

// A pacedFile is the open database file of a connection with a Pace.
type pacedFile struct {
	layer
	pace *Pace
	// unsynced is the number of bytes written since the last sync.
	unsynced int64
}

// paceFile replaces the methods of a file that was just opened. If there is no memory, the file has no pace.
func paceFile(tls *libc.TLS, file uintptr, pace *Pace) {
	p := &pacedFile{pace: pace}
	if m := p.install(tls, file); m != nil {
		m.FxWrite = keepMethod(&p.layer, transferMethod(p.write))
		m.FxSync = keepMethod(&p.layer, syncMethod(p.sync))
	}
}

// write is xWrite. The additional syncs have no effect on correctness: SQLite still syncs the file itself.
func (p *pacedFile) write(tls *libc.TLS, file, buffer uintptr, n int32, offset int64) int32 {
	rc := function[transferMethod](p.base.FxWrite)(tls, file, buffer, n, offset)
	if p.unsynced += int64(n); rc != lib.SQLITE_OK || p.unsynced < p.pace.Bytes {
		return rc
	}
	began := time.Now()
	if rc = p.sync(tls, file, lib.SQLITE_SYNC_NORMAL|lib.SQLITE_SYNC_DATAONLY); rc == lib.SQLITE_OK && p.pace.Pause != nil {
		p.pace.Pause(time.Since(began))
	}
	return rc
}

func (p *pacedFile) sync(tls *libc.TLS, file uintptr, flags int32) int32 {
	rc := function[syncMethod](p.base.FxSync)(tls, file, flags)
	if rc == lib.SQLITE_OK {
		p.unsynced = 0
	}
	return rc
}
