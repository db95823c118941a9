package sqlite

import lib "modernc.org/sqlite/lib"

// SQLite opens a statement journal only if a statement can change several rows (Parse.isMultiWrite) and has a constraint
// or a function that may fail (Parse.mayAbort). It does not expect other errors, such as a wrong type in a STRICT table
// or the overflow of sum(), and then keeps the earlier rows.

// SuspendWholeStatements turns Options.WholeStatements off or on again for newly prepared statements. A caller that
// undoes a failed statement by other means needs no journal, which doubles the time of a large UPDATE.
func (c *Conn) SuspendWholeStatements(suspended bool) { c.wholeSuspended = suspended }

func (c *Conn) expectsAborts() bool { return c.wholeStatements && !c.wholeSuspended }

// expectAbort sets Parse.mayAbort of the write that is being compiled, as any NOT NULL does. The program stays the same.
// SelfTest checks the position of the bit.
func (c *Conn) expectAbort(op Op) {
	const mayAbort = 1
	if p := c.parseOfWrite(op); p != 0 {
		fields, bit := c.lib.parseBit(p, mayAbort)
		*fields |= bit
	}
}

// parseOfWrite returns the Parse for which the authorizer is called if the operation is a write of a user, or else 0.
func (c *Conn) parseOfWrite(op Op) uintptr {
	if c.authorizer.internal || (op != OpInsert && op != OpUpdate && op != OpDelete) {
		return 0
	}
	p := *c.lib.Parse.of(c.db)
	if *c.lib.Extended.ParseFlags.of(p)&lib.SQLITE_PREPARE_NO_VTAB != 0 { // of a module
		return 0
	}
	return p
}

// Writes describes where a statement without a journal can fail between two changes. Such a statement changes one row.
// SQLite computes the new row and its keys before it inserts any of them, but may already have deleted the old ones.
type Writes struct {
	// Deletes reports that the statement can delete or replace a row or an entry of an index.
	Deletes bool
	// ChecksLater reports that the expression of an index or of a column, or the types of a STRICT table, follow that.
	ChecksLater bool
	// Virtual reports that it writes a virtual table, whose module executes several statements.
	Virtual bool
}

// Writes examines the programs of the statement and of its triggers. With Options.Basic, all is possible.
func (s *Stmt) Writes() (w Writes) {
	if s.handle == 0 || s.c.basic {
		return Writes{true, true, true}
	}
	codes := &s.c.lib.Extended.Opcodes
	for program := range s.programs() {
		isHalfDone := false
		for i := range program {
			switch program[i].opcode {
			case codes.Delete, codes.IdxDelete:
				w.Deletes, isHalfDone = true, true
			case codes.Insert: // it completes the update of an upsert, which precedes the checks of its insert
				isHalfDone = false
			case codes.PureFunc, codes.TypeCheck:
				w.ChecksLater = w.ChecksLater || isHalfDone
			case codes.VUpdate:
				w.Virtual = true
			}
		}
	}
	return w
}
