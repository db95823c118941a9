package sqlite

import (
	"errors"
	"syscall"

	"modernc.org/libc"
	lib "modernc.org/sqlite/lib"
)

// A directFile reads from the disk, and neither uses nor changes the system's page cache. It borrows SQLite's
// descriptor, because closing another one would release the locks of the process.
type directFile struct {
	layer
	// ahead replaces the read-ahead of the system. It is nil if reads go through the page cache.
	ahead *readAhead
}

// bypassCache makes an open file a directFile.
func bypassCache(tls *libc.TLS, file uintptr) (*directFile, error) {
	f := &directFile{ahead: newReadAhead(func(b []byte, at int64) (int, error) { return readDirect(file, b, at) })}
	m := f.install(tls, file)
	if m == nil {
		return nil, errNoMemory
	}
	m.FxRead = keepMethod(&f.layer, transferMethod(f.read))
	return f, nil
}

func (f *directFile) read(tls *libc.TLS, file, buffer uintptr, n int32, offset int64) int32 {
	for to, next := view(buffer, int(n)), offset; f.ahead != nil; {
		part, err := f.ahead.read(to, next)
		switch {
		case errors.Is(err, errors.ErrUnsupported):
			f.ahead = nil
		case errors.Is(err, syscall.EIO):
			return lib.SQLITE_IOERR_CORRUPTFS
		case err != nil:
			return lib.SQLITE_IOERR_READ
		case part == 0:
			clear(to)
			return lib.SQLITE_IOERR_SHORT_READ
		case part == len(to):
			return lib.SQLITE_OK
		}
		to, next = to[part:], next+int64(part)
	}
	return function[transferMethod](f.base.FxRead)(tls, file, buffer, n, offset)
}

// BypassCache makes the open read transaction read the database and its write-ahead log from the disk, where the system
// permits it. So does the View of a Frozen that is made of it. The connection must have no memory map, and must be
// closed to end the transaction.
func (c *Conn) BypassCache() error {
	for _, pointer := range []int32{lib.SQLITE_FCNTL_FILE_POINTER, lib.SQLITE_FCNTL_JOURNAL_POINTER} {
		if rc := c.lib.FileControl(c.tls, c.db, 0, pointer, c.mem+slotA); rc != lib.SQLITE_OK {
			return c.failure(rc)
		}
		if file := *at[uintptr](c.mem + slotA); at[lib.Tsqlite3_file](file).FpMethods != 0 {
			f, err := bypassCache(c.tls, file)
			if err != nil {
				return err
			}
			c.vfs.direct = append(c.vfs.direct, f)
		}
	}
	return nil
}

// endBypass precedes the checkpoint of a closing connection, which reads frames that are newer than the windows.
func (v *vfs) endBypass() {
	for _, f := range v.direct {
		f.ahead = nil
	}
}
