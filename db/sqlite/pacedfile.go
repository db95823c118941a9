package sqlite

import (
	"time"

	"modernc.org/libc"
	lib "modernc.org/sqlite/lib"
)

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
