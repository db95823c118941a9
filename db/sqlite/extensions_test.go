package sqlite

import (
	"sync/atomic"
	"testing"

	"modernc.org/libc"
	lib "modernc.org/sqlite/lib"
)

var extended atomic.Pointer[libc.TLS]

func noteExtended(tls *libc.TLS, _, _, _ uintptr) int32 {
	extended.Store(tls)
	return lib.SQLITE_OK
}

// An extension of the process reaches readers and the writers of earlier execution versions, and no others.
func TestPlainWrites(t *testing.T) {
	path, tls := tempFile(t), libc.NewTLS()
	defer tls.Close()
	mustOpen(t, path, WriterOptions(NewClock()))
	lib.Xsqlite3_auto_extension(tls, pointer(noteExtended))
	defer lib.Xsqlite3_cancel_auto_extension(tls, pointer(noteExtended))
	for _, plain := range []bool{false, true} {
		for _, o := range []Options{ReaderOptions(), WriterOptions(NewClock()), PrivateOptions(NewClock())} {
			o.PlainWrites = plain
			extended.Store(nil)
			c := mustOpen(t, path, o)
			if got, want := extended.Load() == c.tls, !plain || !o.isWriter; got != want {
				t.Errorf("plain: %t, writer: %t, extended: %t", plain, o.isWriter, got)
			}
		}
	}
}
