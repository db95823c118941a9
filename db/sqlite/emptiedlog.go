package sqlite

import (
	"encoding/binary"
	"errors"
	"sync/atomic"

	"modernc.org/libc"
	lib "modernc.org/sqlite/lib"
)

// SQLite verifies its write-ahead log only when it opens it. If another program empties the file, later frames leave a
// hole before them, and a checkpoint would copy its zeros into the database. The missing header shows that.

// logMagic begins the header. Its lowest bit varies (https://sqlite.org/fileformat2.html#wal_file_format).
const logMagic = 0x377f0682

var errEmptiedLog = errors.New("its write-ahead log was emptied: try again when the node has repaired it")

// errUnreadLog has no code of SQLite, because one failed read proves no damage.
var errUnreadLog = errors.New("the disk has failed to read the header of the write-ahead log")

// lacksHeader reports whether a write-ahead log has no header.
func lacksHeader(tls *libc.TLS, m *lib.Tsqlite3_io_methods, file uintptr) (bool, error) {
	var magic [4]byte
	if readFile(tls, m, file, magic[:], 0, PageSize) != nil {
		return false, errUnreadLog
	}
	return binary.BigEndian.Uint32(magic[:])&^1 != logMagic, nil
}

// syncLog is xSync of a write-ahead log. It precedes each checkpoint, also that of the last Close, and its error
// prevents it.
func (f *fusedFile) syncLog(tls *libc.TLS, file uintptr, flags int32) int32 {
	if rc := f.sync(tls, file, flags); rc != lib.SQLITE_OK {
		return rc
	}
	switch isEmptied, err := lacksHeader(tls, f.base, file); {
	case err != nil:
		return lib.SQLITE_IOERR_READ
	case isEmptied:
		return lib.SQLITE_IOERR_SHORT_READ
	}
	return lib.SQLITE_OK
}

// IsLogEmptied reports whether the write-ahead log has lost commits that no checkpoint has moved to the database. No
// other connection may write meanwhile, unless this one has a read transaction, which keeps such commits in the log.
func (c *Conn) IsLogEmptied() (bool, error) {
	log, err := c.logFile()
	if err != nil {
		return false, err
	}
	index, err := c.indexRegion(0)
	if err != nil {
		return false, err
	}
	if atomic.LoadUint32(at[uint32](index+movedOffset)) >= atomic.LoadUint32(at[uint32](index+lastFrameOffset)) {
		return false, nil
	}
	return lacksHeader(c.tls, methodsOf(log), log)
}
