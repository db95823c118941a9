package sqlite

import (
	"bytes"
	"hash/crc32"
	"unsafe"

	lib "modernc.org/sqlite/lib"
)

// Effects describes what statements have done, so that replicas can compare it. It depends only on their programs and
// on the rows that they read. Result chains contain it, so each change needs a new execution version.
type Effects struct {
	// Hash covers the keys and the new values of the changed rows in their order, and the results of inexact functions.
	// It lacks the rows of CREATE TABLE AS, and has only the rowids of virtual tables and of statements that may
	// truncate a table.
	Hash uint64
	// Inexact is the name of the first called function whose result depends on the platform, or empty.
	Inexact string
}

// watch is the state of Watch.
type watch struct {
	effects *Effects
	// rows reports that the rowids of changed rows are added to effects, and values that their values are.
	rows, values bool
	// functions contains the replacements of the inexact functions, whose addresses SQLite has.
	functions []any
}

// Watch adds the effects of the following statements to e, except those of internal ones. nil ends that. Functions count
// with Options.WatchInexact. Changed rows count with rows, which needs IsolateRuns and SetUpdateHook.
func (c *Conn) Watch(e *Effects, rows bool) { c.watch.effects, c.watch.rows = e, rows && e != nil }

func (e *Effects) add(v uint64) {
	h := (e.Hash ^ v + 1) * 0x9e3779b97f4a7c15
	e.Hash = h ^ h>>32
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// addValue adds a value without converting it.
func (e *Effects) addValue(m *lib.TMem) {
	switch {
	case m.Fflags&lib.MEM_Null != 0:
		e.add(1 << 63)
	case m.Fflags&(lib.MEM_Int|lib.MEM_Real|lib.MEM_IntReal) != 0:
		e.add(*(*uint64)(unsafe.Pointer(&m.Fu)))
	case m.Fflags&(lib.MEM_Str|lib.MEM_Blob) != 0:
		e.add(uint64(m.Fn)<<32 | uint64(crc32.Checksum(view(m.Fz, int(m.Fn)), castagnoli)))
	}
}

// watchRowID adds a row for which SQLite has called the update hook.
func (c *Conn) watchRowID(op int32, table uintptr, rowid int64) {
	if c.TopLevel() || c.running != 0 && mirrorsRows(terminated(table)) {
		c.watch.effects.add(uint64(rowid) ^ uint64(op)<<56)
	}
}

// mirrorsRows reports whether a shadow table has the rowids of its virtual table. The writes to the others are buffered.
func mirrorsRows(table []byte) bool {
	switch string(table[bytes.LastIndexByte(table, '_')+1:]) {
	case "content", "docsize", "rowid":
		return true
	}
	return false
}

// mayTruncate reports whether the statement may delete all rows of a table at once, as commands of FTS5 do too. SQLite
// would delete them one by one if it compiled the statement again under showValues.
func (s *Stmt) mayTruncate() bool {
	codes, isTrigger := &s.c.lib.Extended.Opcodes, false
	for program := range s.programs() {
		for i := range program {
			if code := program[i].opcode; code == codes.Clear || code == codes.VUpdate && !isTrigger {
				return true
			}
		}
		isTrigger = true
	}
	return false
}

// showValues sets whether SQLite calls watchValues.
func (c *Conn) showValues(on bool) {
	var callback uintptr
	if on || c.hooks.change != nil {
		callback = pointer(c.hooks.changeCallback)
	}
	c.watch.values = on
	c.lib.PreupdateHook(c.tls, c.db, callback, 0)
}

// watchValues adds a row for which SQLite has called the preupdate hook. It reads the registers that
// sqlite3_preupdate_new would unpack and copy.
func (c *Conn) watchValues(op Op) {
	change := at[lib.TPreUpdate](*c.lib.PreUpdate.of(c.db))
	e, table := c.watch.effects, at[lib.TTable](change.FpTab)
	if change.Fv != c.running || table.FaCol == 0 { // a nested statement, or ANALYZE
		return
	}
	registers := unsafe.Slice(at[lib.TMem](*c.lib.Registers.of(c.running)), *c.lib.NRegisters.of(c.running))
	switch {
	case op == OpInsert:
		e.addValue(&registers[change.FiNewReg]) // the whole record
	case op == OpUpdate:
		for i := range int32(table.FnNVCol) {
			e.addValue(&registers[change.FiNewReg+1+i])
		}
	case table.FtabFlags&lib.TF_WithoutRowid != 0:
		for i, column := range unsafe.Slice(at[lib.TColumn](table.FaCol), table.FnCol) {
			// A lack of memory and an error of the disk also fail the statement or its batch.
			if column.FcolFlags&lib.COLFLAG_PRIMKEY != 0 &&
				c.lib.PreupdateOld(c.tls, c.db, int32(i), c.mem+slotA) == lib.SQLITE_OK {
				e.addValue(at[lib.TMem](*at[uintptr](c.mem + slotA)))
			}
		}
	}
}
