package sqlite

import (
	"errors"
	"sync/atomic"

	"modernc.org/libc"
	lib "modernc.org/sqlite/lib"
)

// The layout of the index of a write-ahead log, in bytes (https://sqlite.org/walformat.html#the_wal_index_file_format).
// Each region begins with the page numbers of its frames. In the first one, the header takes the place of some.
const (
	regionBytes      = 32 << 10
	regionFrames     = 4096
	indexHeaderBytes = 136
	// lastFrameOffset is that of mxFrame, and movedOffset that of nBackfill.
	lastFrameOffset, movedOffset = 16, 96
)

// shmMapMethod is the signature of xShmMap (https://sqlite.org/c3ref/io_methods.html).
type shmMapMethod = func(tls *libc.TLS, file uintptr, region, size, extend int32, out uintptr) int32

// eachLoggedPage calls use with the number of each page that may be different in the database file and in the read
// transaction of the connection, from the newest frame to the oldest. It may also name other pages, and some twice.
// isMoved reports that a checkpoint has passed the frame, so that none will write it any more.
//
// Such a page need not be in the file: a checkpoint skips those that have a later frame, or that are beyond the later
// end of the database. SQLite can reuse the log meanwhile only if the transaction reads nothing from it.
func (c *Conn) eachLoggedPage(use func(number uint32, isMoved bool) error) error {
	if _, err := c.logFile(); err != nil {
		return err
	}
	const headerFrames = indexHeaderBytes / 4
	region, err := c.indexRegion(0)
	if err != nil {
		return err
	}
	moved := atomic.LoadUint32(at[uint32](region + movedOffset)) // first, so that last is what that checkpoint has seen
	last := atomic.LoadUint32(at[uint32](region + lastFrameOffset))
	for frame := last; frame > 0; frame-- {
		slot := frame - 1 + headerFrames
		if frame == last || slot%regionFrames == regionFrames-1 {
			if region, err = c.indexRegion(slot / regionFrames); err != nil {
				return err
			}
		}
		if err := use(atomic.LoadUint32(at[uint32](region+uintptr(slot%regionFrames)*4)), frame <= moved); err != nil {
			return err
		}
	}
	return nil
}

// logFile returns the sqlite3_file of the write-ahead log.
func (c *Conn) logFile() (uintptr, error) {
	if rc := c.lib.FileControl(c.tls, c.db, 0, lib.SQLITE_FCNTL_JOURNAL_POINTER, c.mem+slotA); rc != lib.SQLITE_OK {
		return 0, c.failure(rc)
	}
	file := *at[uintptr](c.mem + slotA)
	if at[lib.Tsqlite3_file](file).FpMethods == 0 {
		return 0, errors.New("it has no write-ahead log")
	}
	return file, nil
}

// databaseFile returns the sqlite3_file of the main database.
func (c *Conn) databaseFile() (uintptr, error) {
	if rc := c.lib.FileControl(c.tls, c.db, 0, lib.SQLITE_FCNTL_FILE_POINTER, c.mem+slotA); rc != lib.SQLITE_OK {
		return 0, c.failure(rc)
	}
	return *at[uintptr](c.mem + slotA), nil
}

// indexRegion returns the address of a region of the index.
func (c *Conn) indexRegion(number uint32) (uintptr, error) {
	file, err := c.databaseFile()
	if err != nil {
		return 0, err
	}
	rc := function[shmMapMethod](methodsOf(file).FxShmMap)(c.tls, file, int32(number), regionBytes, 0, c.mem+slotA)
	if region := *at[uintptr](c.mem + slotA); rc == lib.SQLITE_OK && region != 0 {
		return region, nil
	}
	return 0, newError(CodeIOErr, -1, "cannot read the index of the write-ahead log (result code %d)", rc)
}
