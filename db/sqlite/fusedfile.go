package sqlite

import (
	"path/filepath"

	"modernc.org/libc"
	lib "modernc.org/sqlite/lib"
)

// A Fuse ends the changes of all its connections when a sync fails, because the system may have dropped the pages that
// it could not write. Its methods are called concurrently.
type Fuse interface {
	// Sync calls the sync of a file, unless one has failed. It returns Err.
	Sync(path string, sync func() error) error
	// Err returns the first failure, or nil.
	Err() error
}

// A fusedFile is the database file or the write-ahead log of a connection with a Fuse.
type fusedFile struct {
	layer
	path string
	fuse Fuse
}

// fuseFile replaces the methods of a file that was just opened, and returns the result of xOpen.
func (v *vfs) fuseFile(tls *libc.TLS, name, file uintptr, flags int32) int32 {
	f := &fusedFile{path: filepath.Join(v.dir, filepath.Base(goString(name))), fuse: v.fuse}
	m := f.install(tls, file)
	if m == nil {
		return abortOpen(tls, file)
	}
	m.FxWrite = keepMethod(&f.layer, transferMethod(f.write))
	m.FxTruncate = keepMethod(&f.layer, truncateMethod(f.truncate))
	sync := f.sync
	if flags&lib.SQLITE_OPEN_WAL != 0 {
		sync = f.syncLog
	}
	m.FxSync = keepMethod(&f.layer, sync)
	return lib.SQLITE_OK
}

func (f *fusedFile) write(tls *libc.TLS, file, buffer uintptr, n int32, offset int64) int32 {
	if f.fuse.Err() != nil {
		return lib.SQLITE_IOERR_WRITE
	}
	return function[transferMethod](f.base.FxWrite)(tls, file, buffer, n, offset)
}

// truncate counts as a sync, because XFS writes pages for it and reports their loss.
func (f *fusedFile) truncate(tls *libc.TLS, file uintptr, size int64) int32 {
	return f.asSync(file, func() int32 { return function[truncateMethod](f.base.FxTruncate)(tls, file, size) })
}

func (f *fusedFile) sync(tls *libc.TLS, file uintptr, flags int32) int32 {
	return f.asSync(file, func() int32 { return function[syncMethod](f.base.FxSync)(tls, file, flags) })
}

func (f *fusedFile) asSync(file uintptr, operation func() int32) int32 {
	err := f.fuse.Sync(f.path, func() error {
		if rc := operation(); rc != lib.SQLITE_OK {
			return newError(int(rc), -1, "%v", lastErrno(file))
		}
		return nil
	})
	if err != nil {
		return lib.SQLITE_IOERR_FSYNC
	}
	return lib.SQLITE_OK
}

// deleteMethod is the signature of xDelete (https://sqlite.org/c3ref/vfs.html).
type deleteMethod = func(tls *libc.TLS, vfs, name uintptr, syncDir int32) int32

// deleteFused implements xDelete. After a failed sync, the last connection leaves the write-ahead log behind.
func (v *vfs) deleteFused(tls *libc.TLS, _, name uintptr, syncDir int32) int32 {
	if v.fuse.Err() != nil {
		return lib.SQLITE_IOERR_DELETE
	}
	return function[deleteMethod](at[lib.Tsqlite3_vfs](v.base).FxDelete)(tls, v.base, name, syncDir)
}
