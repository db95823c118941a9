package sqlite

import (
	"errors"
	"fmt"
	"slices"
	"unsafe"

	"modernc.org/libc"
	lib "modernc.org/sqlite/lib"
)

// A program can register an extension for its whole process (https://sqlite.org/c3ref/auto_extension.html), as the
// import of modernc.org/sqlite/vec does. A write that calls it would succeed on one node and fail on the others. No
// function of SQLite exempts a connection, but SQLite stops loading at the first extension that does not return 0. This
// file therefore registers one that does so for Options.PlainWrites, and moves it to the front of SQLite's list.
//
// The functions, collations, modules and connection hooks of package modernc.org/sqlite need no such guard, because its
// driver adds them only to the connections that it opens itself.

// autoExtensions is the list of extensions that SQLite loads into each new connection. SelfTest checks that it is.
//
//go:linkname autoExtensions modernc.org/sqlite/lib._sqlite3Autoext
var autoExtensions lib.Tsqlite3AutoExtList

// guardExtensions makes admitExtensions the first extension, and keeps the order of the others. It is called for each
// connection that needs it, because the program may have emptied the list and filled it again.
func guardExtensions() error {
	tls := libc.NewTLS()
	defer tls.Close()
	guard := pointer(admitExtensions)
	if rc := lib.Xsqlite3_auto_extension(tls, guard); rc != lib.SQLITE_OK {
		return errNoMemory
	}
	mutex := lib.Xsqlite3_mutex_alloc(tls, lib.SQLITE_MUTEX_STATIC_MAIN)
	lib.Xsqlite3_mutex_enter(tls, mutex)
	defer lib.Xsqlite3_mutex_leave(tls, mutex)
	list := unsafe.Slice(at[uintptr](autoExtensions.FaExt), autoExtensions.FnExt)
	i := slices.Index(list, guard)
	if i < 0 {
		return errors.New("cannot keep the extensions of the program out of writes: sqlite's list of them was not found")
	}
	copy(list[1:], list[:i])
	list[0] = guard
	return nil
}

// admitExtensions keeps the other extensions out of a plain connection. Its result stops SQLite's loop. Without
// extended codes SQLite takes that result for a success, and finishes opening the connection.
func admitExtensions(tls *libc.TLS, db, _, _ uintptr) int32 {
	if open, ours := openConns.Load(tls); !ours || !open.(*Conn).isPlain {
		return lib.SQLITE_OK
	}
	lib.Xsqlite3_extended_result_codes(tls, db, 0)
	return lib.SQLITE_OK_LOAD_PERMANENTLY
}

// restoreExtendedCodes turns on what admitExtensions has turned off, once the connection is open.
func (c *Conn) restoreExtendedCodes() { lib.Xsqlite3_extended_result_codes(c.tls, c.db, 1) }

// markExtended is the extension of testExtensions.
func markExtended(tls *libc.TLS, _, _, _ uintptr) int32 {
	if open, ours := openConns.Load(tls); ours {
		open.(*Conn).hasExtensions = true
	}
	return lib.SQLITE_OK
}

// testExtensions checks that an extension reaches a writer unless it has Options.PlainWrites, and that such a writer
// reports extended result codes. The extension stays registered: a removal reorders the list while other connections
// may be reading it.
func (l *Library) testExtensions() error {
	if l != Newest { // no other library is shared with the program
		return nil
	}
	tls := libc.NewTLS()
	defer tls.Close()
	if rc := lib.Xsqlite3_auto_extension(tls, pointer(markExtended)); rc != lib.SQLITE_OK {
		return errNoMemory
	}
	for _, plain := range []bool{false, true} {
		c, err := Open(":memory:", Options{Create: true, PlainWrites: plain, isWriter: true})
		if err != nil {
			return err
		}
		duplicate := c.Exec("CREATE TABLE t(a UNIQUE); INSERT INTO t VALUES (1), (1)")
		if err := c.Close(); err != nil {
			return err
		}
		if c.hasExtensions == plain {
			return fmt.Errorf("a writer with PlainWrites=%t has the extensions of the program: %t", plain, plain)
		}
		if e, is := errors.AsType[*Error](duplicate); !is || e.Extended != lib.SQLITE_CONSTRAINT_UNIQUE {
			return fmt.Errorf("with PlainWrites=%t, a duplicate has no extended result code: %v", plain, duplicate)
		}
	}
	return nil
}
