package sqlite

import (
	"encoding/binary"
	"fmt"
	"math"
	"sync"
	"unsafe"

	"modernc.org/libc"
	lib "modernc.org/sqlite/lib"
)

// FTS5 keeps more state in memory than its shadow tables contain, and a rollback does not restore all of it. Therefore
// a connection that was open during the rollback can write other shadow tables than a newer connection:
//
//   - options that were set and rolled back remain in effect if no other value is stored (rank, secure-delete,
//     insttoken);
//   - 'rebuild' and 'delete-all' store the cookie, a counter of changes to the options, which a new connection has not
//     read;
//   - rows without any word are added to the row count of the next segment, even if another transaction writes it.
//
// In addition, PRAGMA integrity_check compares the rows with the connection's old state of the index if other
// connections have written it.
//
// The methods of this file call those of FTS5 and leave in memory only what a new connection would read.
// TestVirtualFields lists the other fields.

// The signatures of the replaced methods (https://sqlite.org/c3ref/module.html).
type (
	updateMethod     = func(tls *libc.TLS, table uintptr, argc int32, argv, rowid uintptr) int32
	rollbackMethod   = func(tls *libc.TLS, table uintptr) int32
	rollbackToMethod = func(tls *libc.TLS, table uintptr, savepoint int32) int32
	beginMethod      = func(tls *libc.TLS, table uintptr) int32
	integrityMethod  = func(tls *libc.TLS, table, schema, name uintptr, quick int32, message uintptr) int32
)

// fullText contains a library's methods of the FTS5 module. Its C memory is never freed.
type fullText struct {
	sync.Once
	base        lib.Tsqlite3_module // the methods of FTS5
	methods     uintptr             // C copy of base with the methods of this file, or 0 if there was no memory
	blockColumn uintptr             // the column name "block" as a C string
	keep        []any               // the closures to which methods points
}

// installVirtual replaces the methods of FTS5. It must be called before the connection uses a full-text table.
func (c *Conn) installVirtual() error {
	module := c.module("fts5")
	if module == nil {
		return fmt.Errorf("sqlite has no module fts5")
	}
	f := &c.lib.fullText
	f.Do(func() { c.lib.replaceFullText(c.tls, at[lib.Tsqlite3_module](module.FpModule)) })
	if f.methods == 0 {
		return errNoMemory
	}
	module.FpModule = f.methods
	return nil
}

func (l *Library) replaceFullText(tls *libc.TLS, base *lib.Tsqlite3_module) {
	f := &l.fullText
	f.base = *base
	methods := mallocBlock(tls, int32(unsafe.Sizeof(f.base)))
	f.blockColumn = mallocBlock(tls, 8)
	if methods == 0 || f.blockColumn == 0 {
		return
	}
	copy(view(f.blockColumn, 8), "block\x00")
	m := at[lib.Tsqlite3_module](methods)
	*m = f.base
	update, rollback := updateMethod(l.fullTextUpdate), rollbackMethod(l.fullTextRollback)
	rollbackTo, integrity := l.unlessWriting(l.fullTextRollbackTo), integrityMethod(l.fullTextIntegrity)
	m.FxUpdate, m.FxRollback, m.FxRollbackTo, m.FxIntegrity = pointer(update), pointer(rollback), pointer(rollbackTo), pointer(integrity)
	filter := filterMethod(l.fullTextFilter)
	m.FxFilter = pointer(filter)
	savepoint := l.unlessWriting(l.fullTextSavepoint)
	release := l.unlessWriting(function[rollbackToMethod](base.FxRelease))
	m.FxSavepoint, m.FxRelease = pointer(savepoint), pointer(release)
	f.keep = []any{update, rollback, rollbackTo, integrity, filter, savepoint, release}
	f.methods = methods
}

// unlessWriting returns a method for savepoints that ignores those of the statements with which the table writes its
// index. They open one if a user has attached a foreign key or an index to a shadow table. FTS5 would then write the
// index again, until the stack overflows.
func (l *Library) unlessWriting(method rollbackToMethod) rollbackToMethod {
	return func(tls *libc.TLS, table uintptr, savepoint int32) int32 {
		x := at[lib.TFts5Index](at[lib.TFts5Table](table).FpIndex)
		for _, stmt := range [...]uintptr{x.FpWriter, x.FpDeleter, x.FpIdxWriter, x.FpIdxDeleter, x.FpDeleteFromIdx} {
			if stmt != 0 && *l.State.of(stmt) == lib.VDBE_RUN_STATE {
				return lib.SQLITE_OK
			}
		}
		return explainCorrupt(tls, table, method(tls, table, savepoint))
	}
}

// module returns the connection's entry for a module of virtual tables, or nil if there is none.
func (c *Conn) module(name string) *lib.TModule {
	for p := *c.lib.Modules.of(c.db); p != 0; p = at[lib.THashElem](p).Fnext {
		if m := at[lib.TModule](at[lib.THashElem](p).Fdata); string(terminated(m.FzName)) == name {
			return m
		}
	}
	return nil
}

// maxOption is the maximum size in bytes of an option of a full-text table. It is smaller than any limit for the values of a
// statement, because only connections that have not read the options yet read them.
const maxOption = 64 << 10

// fullTextUpdate is xUpdate. FTS5 calls it for each write of a row and for each command.
func (l *Library) fullTextUpdate(tls *libc.TLS, table uintptr, argc int32, argv, rowid uintptr) int32 {
	t := at[lib.TFts5FullTable](table)
	index, config := at[lib.TFts5Index](t.Fp.FpIndex), at[lib.TFts5Config](t.Fp.FpConfig)
	if argc > 1 {
		// The name of an option and its value follow after the columns.
		option := at[[2]uintptr](argv + uintptr(2+config.FnCol)*unsafe.Sizeof(argv))
		if Type(l.ValueType(tls, option[0])) != Null && l.ValueBytes(tls, option[1]) > maxOption {
			return lib.SQLITE_TOOBIG
		}
	}
	if index.FnPendingData == 0 && index.FnContentlessDelete == 0 {
		index.FnPendingRow = 0
	}
	if config.FiCookie < 0 {
		if rc := l.readCookie(tls, index, config); rc != lib.SQLITE_OK {
			return rc
		}
	}
	return explainCorrupt(tls, table, function[updateMethod](l.fullText.base.FxUpdate)(tls, table, argc, argv, rowid))
}

// fullTextFilter is xFilter. It answers the query '*reads' with 0 instead of the number of pages that the connection
// has read.
func (l *Library) fullTextFilter(tls *libc.TLS, cursor uintptr, plan int32, name uintptr, n int32, argv uintptr) int32 {
	filter := function[filterMethod](l.fullText.base.FxFilter)
	if connOf(tls).basic {
		return filter(tls, cursor, plan, name, n, argv)
	}
	c := at[lib.TFts5Cursor](cursor)
	at[lib.TFts5Index](at[lib.TFts5Table](c.Fbase.FpVtab).FpIndex).FnRead = math.MinInt32
	rc := filter(tls, cursor, plan, name, n, argv)
	c.FiSpecial = max(c.FiSpecial, 0)
	return rc
}

// fullTextSavepoint is xSavepoint, which writes buffered rows. SQLite calls it for the journal of a statement that it
// has counted and not opened yet. A write with a journal of its own would open both, and a failure of the statement
// would undo it.
func (l *Library) fullTextSavepoint(tls *libc.TLS, table uintptr, savepoint int32) int32 {
	if c := connOf(tls); !c.basic {
		journals := l.Extended.NStatement.of(c.db)
		if *journals > 0 && *l.Extended.NSavepoint.of(c.db)+*journals > savepoint {
			*journals--
			defer func() { *journals++ }()
		}
	}
	return function[rollbackToMethod](l.fullText.base.FxSavepoint)(tls, table, savepoint)
}

// fullTextRollback is xRollback.
func (l *Library) fullTextRollback(tls *libc.TLS, table uintptr) int32 {
	rc := function[rollbackMethod](l.fullText.base.FxRollback)(tls, table)
	l.resetOptions(tls, table)
	return rc
}

// fullTextRollbackTo is xRollbackTo.
func (l *Library) fullTextRollbackTo(tls *libc.TLS, table uintptr, savepoint int32) int32 {
	rc := function[rollbackToMethod](l.fullText.base.FxRollbackTo)(tls, table, savepoint)
	if at[lib.TFts5Config](at[lib.TFts5FullTable](table).Fp.FpConfig).Fpgsz == 0 { // writes may have been rolled back
		l.resetOptions(tls, table)
	}
	return rc
}

// fullTextIntegrity is xIntegrity. It calls xBegin first, in which FTS5 checks whether other connections have written
// the index.
func (l *Library) fullTextIntegrity(tls *libc.TLS, table, schema, name uintptr, quick int32, message uintptr) int32 {
	if rc := function[beginMethod](l.fullText.base.FxBegin)(tls, table); rc != lib.SQLITE_OK {
		return rc
	}
	return function[integrityMethod](l.fullText.base.FxIntegrity)(tls, table, schema, name, quick, message)
}

// resetOptions sets the options of a table to their defaults and makes FTS5 read the stored ones before it uses them.
func (l *Library) resetOptions(tls *libc.TLS, table uintptr) {
	config := at[lib.TFts5Config](at[lib.TFts5FullTable](table).Fp.FpConfig)
	l.Free(tls, config.FzRank)
	l.Free(tls, config.FzRankArgs)
	config.FzRank, config.FzRankArgs = 0, 0
	config.FbSecureDelete, config.FbPrefixInsttoken = 0, 0
	config.Fpgsz, config.FiCookie = 0, -1
}

// structureRow is the rowid of the row in the table's data that begins with the cookie, in 4 bytes.
const structureRow = 10

// readCookie reads the cookie from the table. If the row is missing it returns no error, so that FTS5 reports it.
func (l *Library) readCookie(tls *libc.TLS, index *lib.TFts5Index, config *lib.TFts5Config) int32 {
	const size = 4
	slots := tls.Alloc(16)
	defer tls.Free(16)
	*at[uintptr](slots) = 0
	rc := l.BlobOpen(tls, config.Fdb, config.FzDb, index.FzDataTbl, l.fullText.blockColumn, structureRow, 0, slots)
	if rc == lib.SQLITE_ERROR {
		return lib.SQLITE_OK
	}
	blob := *at[uintptr](slots)
	if rc == lib.SQLITE_OK && l.BlobBytes(tls, blob) >= size {
		if rc = l.BlobRead(tls, blob, slots+8, size, 0); rc == lib.SQLITE_OK {
			config.FiCookie = int32(binary.BigEndian.Uint32(view(slots+8, size)))
		}
	}
	if closed := l.BlobClose(tls, blob); rc == lib.SQLITE_OK {
		rc = closed
	}
	return rc
}
