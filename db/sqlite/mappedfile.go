package sqlite

import (
	"runtime"
	"runtime/debug"
	"slices"

	"modernc.org/libc"
	lib "modernc.org/sqlite/lib"
)

// The signatures of xFetch and xUnfetch (https://sqlite.org/c3ref/io_methods.html).
type (
	fetchMethod   = func(tls *libc.TLS, file uintptr, offset int64, n int32, page uintptr) int32
	unfetchMethod = func(tls *libc.TLS, file uintptr, offset int64, page uintptr) int32
)

// A mappedFile is the database file of a connection with a memory map. If a sector is bad or the file was shortened,
// the kernel answers an access with SIGBUS (https://sqlite.org/mmap.html), which would end the process.
//
// Each page is therefore touched before SQLite gets it, and a fault becomes an ordinary CodeCorrupt. A page that is
// lost while SQLite holds it gives the same code, but costs the connection: see Conn.catchLostPage.
type mappedFile struct {
	layer
	// start is the address of the map, and size is the end of the highest page that was fetched.
	start, size uintptr
	// fileSize is the size that the file had when the map was last removed.
	fileSize int64
	// touched keeps the compiler from removing the access.
	touched byte
}

// memoryFault is the value of a panic that debug.SetPanicOnFault has enabled.
type memoryFault interface{ Addr() uintptr }

// guard replaces the methods of a file that was just opened. It returns false if there is no memory.
func (f *mappedFile) guard(tls *libc.TLS, file uintptr) bool {
	m := f.install(tls, file)
	if m == nil {
		return false
	}
	m.FxRead = keepMethod(&f.layer, transferMethod(f.read))
	m.FxFetch = keepMethod(&f.layer, fetchMethod(f.fetch))
	if runtime.GOOS != "windows" { // where a mapped file cannot be shortened
		m.FxUnfetch = keepMethod(&f.layer, unfetchMethod(f.unfetch))
	}
	return true
}

// read is xRead, which copies from the map too.
func (f *mappedFile) read(tls *libc.TLS, file, buffer uintptr, n int32, offset int64) (rc int32) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer corruptOnFault(&rc)
	return function[transferMethod](f.base.FxRead)(tls, file, buffer, n, offset)
}

func (f *mappedFile) fetch(tls *libc.TLS, file uintptr, offset int64, n int32, out uintptr) int32 {
	rc := function[fetchMethod](f.base.FxFetch)(tls, file, offset, n, out)
	page := *at[uintptr](out)
	if rc != lib.SQLITE_OK || page == 0 {
		return rc
	}
	f.start, f.size = page-uintptr(offset), max(f.size, uintptr(offset)+uintptr(n))
	rc = f.touch(page)
	if rc != lib.SQLITE_OK {
		function[unfetchMethod](f.base.FxUnfetch)(tls, file, offset, page) // it only counts the page
		*at[uintptr](out) = 0
	}
	return rc
}

// unfetch is xUnfetch. After each commit of another connection, SQLite calls it without a page to remove the map, in
// case the file has another size. That is rare, and a new map costs a fault for each page that is read.
func (f *mappedFile) unfetch(tls *libc.TLS, file uintptr, offset int64, page uintptr) int32 {
	if page == 0 && f.hasSameSize(tls, file) {
		return lib.SQLITE_OK
	}
	return function[unfetchMethod](f.base.FxUnfetch)(tls, file, offset, page)
}

// hasSameSize updates fileSize, and reports whether it is known to be unchanged.
func (f *mappedFile) hasSameSize(tls *libc.TLS, file uintptr) bool {
	size := tls.Alloc(8)
	defer tls.Free(8)
	if function[sizeMethod](f.base.FxFileSize)(tls, file, size) != lib.SQLITE_OK {
		return false
	}
	earlier := f.fileSize
	f.fileSize = *at[int64](size)
	return f.fileSize == earlier
}

// touch reads the first byte of a page. No system has smaller pages than PageSize.
func (f *mappedFile) touch(page uintptr) (rc int32) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer corruptOnFault(&rc)
	f.touched = *at[byte](page)
	return lib.SQLITE_OK
}

// corruptOnFault turns a memory fault into a result code. It must be deferred.
func corruptOnFault(rc *int32) {
	switch value := recover(); value.(type) {
	case nil:
	case memoryFault:
		*rc = lib.SQLITE_CORRUPT
	default:
		panic(value)
	}
}

// entersMap reports whether the next call into SQLite needs catchLostPage. A nested call leaves the fault to the
// outermost one, because the frames of SQLite between them cannot continue.
func (c *Conn) entersMap() bool { return c.stepping == 0 && c.vfs != nil && c.vfs.mapped != nil }

// catchLostPage turns a fault within the map into an error, after which Panicked is true. It must be deferred, and
// restores the earlier setting of debug.SetPanicOnFault.
func (c *Conn) catchLostPage(earlier bool, err *error) {
	debug.SetPanicOnFault(earlier)
	value := recover()
	if value == nil {
		return
	}
	fault, is := value.(memoryFault)
	if f := c.vfs.mapped; !is || fault.Addr()-f.start >= f.size+PageSize { // SQLite may read a little beyond a page
		panic(value)
	}
	c.calling = true
	*err = newError(CodeCorrupt, -1, "the operating system cannot read a page of the database")
}

// mapsFile reports whether a connection reads its database through a memory map.
func (o Options) mapsFile() bool {
	return slices.ContainsFunc(o.Pragmas, func(p Pragma) bool { return p.Name == "mmap_size" && p.Value != "0" })
}
