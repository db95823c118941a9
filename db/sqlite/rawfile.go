package sqlite

import (
	"modernc.org/libc"
	lib "modernc.org/sqlite/lib"
)

// A rawFile reads a database file without a connection. It uses SQLite's VFS instead of package os, because closing any
// other descriptor of the file would release the locks of the whole process
// (https://sqlite.org/howtocorrupt.html#posix_close_bug). Only one goroutine at a time may use it.
type rawFile struct {
	tls *libc.TLS
	// name and file are C memory.
	name, file uintptr
}

// namePadding surrounds the name of a database. SQLite looks for the ends of its URI parameters on both sides.
const namePadding = "\x00\x00\x00\x00"

func (l *Library) openRaw(path string) (_ *rawFile, err error) {
	f := &rawFile{tls: libc.NewTLS()}
	defer func() {
		if err != nil {
			f.close()
		}
	}()
	base, err := l.findVFS(f.tls)
	if err != nil {
		return nil, err
	}
	vfs := at[lib.Tsqlite3_vfs](base)
	f.name, f.file = allocString(f.tls, namePadding+path+namePadding), alloc(f.tls, int(vfs.FszOsFile))
	if f.file != 0 {
		clear(view(f.file, int(vfs.FszOsFile)))
	}
	if f.name == 0 || f.file == 0 {
		return nil, errNoMemory
	}
	const flags = lib.SQLITE_OPEN_MAIN_DB | lib.SQLITE_OPEN_READONLY
	rc := function[openMethod](vfs.FxOpen)(f.tls, base, f.name+uintptr(len(namePadding)), f.file, flags, 0)
	if rc != lib.SQLITE_OK {
		return nil, newError(int(rc), -1, "cannot open %s", path)
	}
	return f, nil
}

func methodsOf(file uintptr) *lib.Tsqlite3_io_methods {
	return at[lib.Tsqlite3_io_methods](at[lib.Tsqlite3_file](file).FpMethods)
}

func (f *rawFile) read(b []byte, offset, pageSize int64) error {
	return readFile(f.tls, methodsOf(f.file), f.file, b, offset, pageSize)
}

func (f *rawFile) close() {
	if f.file != 0 && at[lib.Tsqlite3_file](f.file).FpMethods != 0 {
		function[closeMethod](methodsOf(f.file).FxClose)(f.tls, f.file) // nothing was written
	}
	release(f.tls, f.file)
	release(f.tls, f.name)
	f.tls.Close()
}

const (
	// lockPage is the offset of the page that SQLite never stores, and that Windows refuses to read
	// (https://sqlite.org/fileformat2.html#the_lock_byte_page).
	lockPage = 1 << 30
	// longestRead is the size of one call of xRead in bytes.
	longestRead = 64 << 10
)

// readFile reads from a database file. Like SQLite, it finds zeros after its end and in its lockPage.
func readFile(tls *libc.TLS, m *lib.Tsqlite3_io_methods, file uintptr, b []byte, offset, pageSize int64) error {
	size := min(len(b), longestRead)
	buffer := tls.Alloc(size)
	defer tls.Free(size)
	for len(b) > 0 {
		n := int64(min(len(b), size))
		if offset < lockPage {
			n = min(n, lockPage-offset)
		}
		if end := lockPage + pageSize; offset >= lockPage && offset < end {
			n = min(n, end-offset)
			clear(b[:n])
		} else {
			rc := function[transferMethod](m.FxRead)(tls, file, buffer, int32(n), offset)
			if rc != lib.SQLITE_OK && rc != lib.SQLITE_IOERR_SHORT_READ {
				return newError(int(rc), -1, "cannot read the database file at offset %d", offset)
			}
			copy(b, view(buffer, int(n)))
		}
		b, offset = b[n:], offset+n
	}
	return nil
}
