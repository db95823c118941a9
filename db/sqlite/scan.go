package sqlite

import (
	"slices"
	"unsafe"
)

// ScanOpcodes are the opcodes by which Stmt.Scans recognizes a scan.
type ScanOpcodes struct {
	// Open contains those that open a cursor on a stored table or index, and Start those that move it to one end.
	Open, Start []byte
	// Clear deletes all rows.
	Clear byte
}

// Scans reports whether the program of the statement reads a stored table or index from one of its ends, or deletes all its
// rows. Triggers are not examined.
func (s *Stmt) Scans() bool {
	if s.handle == 0 {
		return false
	}
	l := s.c.lib
	program := *l.Operations.of(s.handle)
	var stored []int32 // numbers of cursors
	for i := range uintptr(*l.NOperations.of(s.handle)) {
		switch op := at[operation](program + i*unsafe.Sizeof(operation{})); {
		case slices.Contains(l.ScanOpcodes.Open, op.opcode):
			stored = append(stored, op.p1)
		case op.opcode == l.ScanOpcodes.Clear, slices.Contains(l.ScanOpcodes.Start, op.opcode) && slices.Contains(stored, op.p1):
			return true
		}
	}
	return false
}

// UsesDatabase reports whether the statement reads or writes a database. Outside of a transaction, SQLite executes such
// a statement in a transaction of its own.
func (s *Stmt) UsesDatabase() bool {
	const isReader = 1 << 7 // of the bit fields, see HasJournal
	return s.handle != 0 && *(s.c.lib.State + 1).of(s.handle)&isReader != 0
}
