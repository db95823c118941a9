package sqlite

import (
	"errors"
	"unsafe"

	"modernc.org/libc"
	lib "modernc.org/sqlite/lib"
)

// autoExtensions lists the extensions that SQLite loads into each new connection of the process. No function of SQLite
// can read the list, or exempt a connection.
//
//go:linkname autoExtensions modernc.org/sqlite/lib._sqlite3Autoext
var autoExtensions lib.Tsqlite3AutoExtList

// guardExtensions makes admitExtensions the first of them.
func guardExtensions(tls *libc.TLS) error {
	gate := pointer(admitExtensions)
	rc := lib.Xsqlite3_auto_extension(tls, gate)
	mutex := lib.Xsqlite3_mutex_alloc(tls, lib.SQLITE_MUTEX_STATIC_MAIN)
	lib.Xsqlite3_mutex_enter(tls, mutex)
	defer lib.Xsqlite3_mutex_leave(tls, mutex)
	if rc != lib.SQLITE_OK || autoExtensions.FnExt == 0 {
		return errors.New("initializing sqlite: its automatic extensions cannot be kept out of writes")
	}
	list := unsafe.Slice(at[uintptr](autoExtensions.FaExt), autoExtensions.FnExt)
	for i := len(list) - 1; i > 0; i-- {
		if list[i] == gate {
			list[i-1], list[i] = gate, list[i-1]
		}
	}
	return nil
}

// admitExtensions keeps the other extensions out of a connection that must compute the same in every program. SQLite
// stops at any result except 0, and without extended codes it takes this one for a success.
func admitExtensions(tls *libc.TLS, db, _, _ uintptr) int32 {
	if open, ours := openConns.Load(tls); !ours || !open.(*Conn).isPlain {
		return lib.SQLITE_OK
	}
	lib.Xsqlite3_extended_result_codes(tls, db, 0) // until the end of connect
	return lib.SQLITE_OK_LOAD_PERMANENTLY
}
