package sqlite

import (
	"strings"
	"unsafe"

	"modernc.org/libc"
	lib "modernc.org/sqlite/lib"
)

// databaseListName is the name of the function that lists the attached databases. fileColumn is the index of its column file.
const (
	databaseListName = "pragma_database_list"
	fileColumn       = 2
)

// cellMethod is xColumn of a virtual table.
type cellMethod = func(tls *libc.TLS, cursor, ctx uintptr, column int32) int32

// hideDirectories creates the methods of a pragma_database_list that does not tell users where the node keeps its data. c has used
// the function.
func (v *visible) hideDirectories(c *Conn) error {
	v.databaseList = c.module(databaseListName)
	v.fileMethods = mallocBlock(c.tls, int32(unsafe.Sizeof(lib.Tsqlite3_module{})))
	if v.databaseList == nil || v.fileMethods == 0 {
		return errNoMemory
	}
	m, cell := at[lib.Tsqlite3_module](v.fileMethods), cellMethod(v.databaseCell)
	*m = v.base // all pragmas have the same methods
	m.FxColumn = pointer(cell)
	v.keep = append(v.keep, cell)
	return nil
}

// databaseCell implements xColumn. It returns the last element of a path.
func (v *visible) databaseCell(tls *libc.TLS, cursor, ctx uintptr, column int32) int32 {
	if column != fileColumn {
		return function[cellMethod](v.base.FxColumn)(tls, cursor, ctx, column)
	}
	text := v.lib.ColumnText(tls, at[lib.TPragmaVtabCursor](cursor).FpPragma, fileColumn)
	if text == 0 { // the column is never NULL
		return lib.SQLITE_NOMEM
	}
	const transient = ^uintptr(0) // SQLite copies the text
	path := goString(text)
	name := strings.LastIndexAny(path, `/\`) + 1
	v.lib.ResultText64(tls, ctx, text+uintptr(name), uint64(len(path)-name), transient, lib.SQLITE_UTF8)
	return lib.SQLITE_OK
}
