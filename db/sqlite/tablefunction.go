package sqlite

import (
	"cmp"
	"math/bits"
	"unsafe"

	"modernc.org/libc"
	lib "modernc.org/sqlite/lib"
)

// A table-valued function is a virtual table whose hidden columns are its arguments
// (https://sqlite.org/vtab.html#table_valued_functions). This file contains what those of this package share.

// createTableFunction registers a module, which it keeps at an offset in the connection's C memory.
func (c *Conn) createTableFunction(name string, offset uintptr, methods lib.Tsqlite3_module) error {
	methods.FxDisconnect = pointer(releaseObject)
	*at[lib.Tsqlite3_module](c.mem + offset) = methods
	text, done := c.lend(name)
	defer done()
	if rc := c.lib.CreateModuleV2(c.tls, c.db, text, c.mem+offset, 0, 0); rc != lib.SQLITE_OK {
		return c.failure(rc)
	}
	return nil
}

// connOf returns the connection for which SQLite calls a method.
func connOf(tls *libc.TLS) *Conn {
	c, _ := openConns.Load(tls)
	return c.(*Conn)
}

// declareTableFunction implements xConnect for a table with the columns of a CREATE TABLE. Views and triggers may use
// it.
func declareTableFunction(tls *libc.TLS, db, table uintptr, create string) int32 {
	l, definition := connOf(tls).lib, allocString(tls, create)
	if definition == 0 {
		return lib.SQLITE_NOMEM
	}
	defer release(tls, definition)
	rc := cmp.Or(l.DeclareVTab(tls, db, definition), l.VTabConfig(tls, db, lib.SQLITE_VTAB_INNOCUOUS, 0))
	if rc != lib.SQLITE_OK {
		return rc
	}
	return allocObject(tls, table, unsafe.Sizeof(lib.Tsqlite3_vtab{}))
}

// allocObject allocates a table or a cursor, and stores its address in result.
func allocObject(tls *libc.TLS, result, size uintptr) int32 {
	*at[uintptr](result) = alloc(tls, int(size))
	if *at[uintptr](result) == 0 {
		return lib.SQLITE_NOMEM
	}
	return lib.SQLITE_OK
}

func releaseObject(tls *libc.TLS, object uintptr) int32 {
	release(tls, object)
	return lib.SQLITE_OK
}

// passArguments lets xFilter receive the arguments in count columns from first on, in their order. given has a bit for
// each one that the query has. usable is false if one of them depends on a table that this plan reads later.
func passArguments(info *lib.Tsqlite3_index_info, first, count int32) (given int32, usable bool) {
	usage := unsafe.Slice(at[lib.Tsqlite3_index_constraint_usage](info.FaConstraintUsage), info.FnConstraint)
	var passed int32
	for n := range count {
		for i, c := range unsafe.Slice(at[lib.Tsqlite3_index_constraint](info.FaConstraint), info.FnConstraint) {
			if c.FiColumn != first+n || c.Fop != lib.SQLITE_INDEX_CONSTRAINT_EQ {
				continue
			}
			given |= 1 << n
			if c.Fusable != 0 {
				passed |= 1 << n
				usage[i].FargvIndex, usage[i].Fomit = int32(bits.OnesCount32(uint32(passed))), 1
				break
			}
		}
	}
	return given, passed == given
}

// tableResult returns the result code of a method, and stores the message of an error in the table.
func (c *Conn) tableResult(function string, table uintptr, err error) int32 {
	if err == nil {
		return lib.SQLITE_OK
	}
	message, code := c.report(function, err)
	if p := c.lib.Malloc64(c.tls, uint64(len(message)+1)); p != 0 {
		copy(view(p, len(message)+1), message+"\x00")
		c.lib.Free(c.tls, at[lib.Tsqlite3_vtab](table).FzErrMsg)
		at[lib.Tsqlite3_vtab](table).FzErrMsg = p
	}
	return code
}
