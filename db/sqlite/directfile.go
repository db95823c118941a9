package sqlite

import (
	"errors"
	"syscall"
	"unsafe"

	"modernc.org/libc"
	lib "modernc.org/sqlite/lib"
)

// The sizes of direct reads in bytes. Their offsets and addresses are multiples of minWindow.
const minWindow, maxWindow = 4 << 10, 256 << 10

// A directFile reads from the disk, and neither uses nor changes the system's page cache. It borrows SQLite's
// descriptor, because closing another one would release the locks of the process.
//
// The system does not read ahead for it. So it keeps a window of the file, which grows while reads are near to each
// other. The window is never renewed: the caller must ignore pages that change.
type directFile struct {
	layer
	// buffer is nil if reads go through the page cache.
	buffer []byte
	// window is the part of buffer with the content at start. It has size bytes unless the file ends before.
	window      []byte
	start, size int64
}

// bypassCache makes an open file a directFile.
func bypassCache(tls *libc.TLS, file uintptr) (*directFile, error) {
	buffer := make([]byte, maxWindow+minWindow)
	f := &directFile{buffer: buffer[-uintptr(unsafe.Pointer(&buffer[0]))%minWindow:], size: minWindow}
	m := f.install(tls, file)
	if m == nil {
		return nil, errNoMemory
	}
	m.FxRead = keepMethod(&f.layer, transferMethod(f.read))
	return f, nil
}

func (f *directFile) read(tls *libc.TLS, file, buffer uintptr, n int32, offset int64) int32 {
	for to, next := view(buffer, int(n)), offset; f.buffer != nil; {
		part, err := f.from(file, next)
		switch {
		case errors.Is(err, errors.ErrUnsupported):
			f.buffer = nil
		case errors.Is(err, syscall.EIO):
			return lib.SQLITE_IOERR_CORRUPTFS
		case err != nil:
			return lib.SQLITE_IOERR_READ
		case len(part) == 0:
			clear(to)
			return lib.SQLITE_IOERR_SHORT_READ
		case copy(to, part) == len(to):
			return lib.SQLITE_OK
		}
		to, next = to[len(part):], next+int64(len(part))
	}
	return function[transferMethod](f.base.FxRead)(tls, file, buffer, n, offset)
}

// from returns some bytes from an offset on, or none at the end of the file.
func (f *directFile) from(file uintptr, offset int64) ([]byte, error) {
	if distance := offset - f.start; distance < 0 || distance >= int64(len(f.window)) {
		size := int64(minWindow)
		if -maxWindow <= distance && distance < f.size+maxWindow {
			size = min(2*f.size, maxWindow)
		}
		err := f.load(file, offset, size)
		if err != nil && size > minWindow { // a bad sector nearby may be unused
			err = f.load(file, offset, minWindow)
		}
		if err != nil {
			return nil, err
		}
	}
	return f.window[min(offset-f.start, int64(len(f.window))):], nil
}

// load reads the window of a size that contains an offset.
func (f *directFile) load(file uintptr, offset, size int64) error {
	f.start, f.size = offset-offset%size, size
	n, err := readDirect(file, f.buffer[:size], f.start)
	f.window = f.buffer[:n]
	return err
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
		f.buffer = nil
	}
}
