package sqlite

import "slices"

// AnyTree stands for all tables and indexes in the result of Traversed.
const AnyTree = 0

// Traversed returns the root pages of the tables and indexes in which the statement or its triggers move from one row
// to the next. Only then can the order of their rows matter: it does not to a lookup by a unique key, or to the check
// of a foreign key. The result is AnyTree if the statement reads a virtual table or may move a root page, and with
// Options.Basic.
func (s *Stmt) Traversed() (roots []int32) {
	codes := &s.c.lib.Extended.Opcodes
	if s.handle == 0 || s.c.basic {
		return []int32{AnyTree}
	}
	for program := range s.programs() {
		// The preamble is stored last. It begins the transaction, and searches sqlite_sequence for AUTOINCREMENT.
		for i := 1; i < len(program) && program[i].opcode != codes.Transaction; i++ {
			switch program[i].opcode {
			case codes.VOpen, codes.Destroy:
				return []int32{AnyTree}
			case codes.Next, codes.Prev:
				root, isStored := codes.rootOf(program[:i], program[i].p1)
				if isStored && program[i-1].opcode != codes.FkCounter {
					roots = append(roots, root)
				}
			}
		}
	}
	return roots
}

// Filled returns the root pages of the tables and indexes to which the statement or its triggers may add rows. It omits
// virtual tables. The result is AnyTree with Options.Basic.
func (s *Stmt) Filled() []int32 { return s.opened(s.c.lib.Extended.Opcodes.OpenWrite) }

// Searched is like Filled for those that it opens for reading, as for a subquery or a foreign key.
func (s *Stmt) Searched() []int32 { return s.opened(s.c.lib.Extended.Opcodes.OpenRead) }

// SearchedByTriggers is like Searched for the triggers of the statement. It omits the trees that are opened only for
// the check or the action of a foreign key.
func (s *Stmt) SearchedByTriggers() (roots []int32) {
	if s.handle == 0 || s.c.basic {
		return []int32{AnyTree}
	}
	for program := range s.subprograms() {
		// The first operation has the name of the trigger, and the action of a foreign key has no name.
		if program[0].p4 != 0 {
			roots = append(roots, s.c.lib.Extended.Opcodes.queried(program)...)
		}
	}
	return roots
}

// queried returns the root pages that a program opens for reading, apart from checks of foreign keys. Each of those
// opens a cursor of its own, and then counts the violations.
func (codes *Opcodes) queried(program []operation) (roots []int32) {
	mayBeCheck := false
	for _, o := range program {
		switch {
		case o.opcode == codes.OpenRead:
			roots = append(roots, o.p2)
			mayBeCheck = true
		case o.opcode == codes.FkCounter && mayBeCheck:
			roots = roots[:len(roots)-1]
			mayBeCheck = false
		}
	}
	return roots
}

// HasTriggers reports whether the statement may run a trigger or the action of a foreign key. With Options.Basic it
// always may.
func (s *Stmt) HasTriggers() bool {
	return s.handle == 0 || s.c.basic || *s.c.lib.Programs.of(s.handle) != 0
}

// opened returns the root pages of the operations with an opcode, apart from the preamble.
func (s *Stmt) opened(opcode uint8) (roots []int32) {
	if s.handle == 0 || s.c.basic {
		return []int32{AnyTree}
	}
	for program := range s.programs() {
		for i := 0; i < len(program) && program[i].opcode != s.c.lib.Extended.Opcodes.Transaction; i++ {
			if program[i].opcode == opcode {
				roots = append(roots, program[i].p2)
			}
		}
	}
	return roots
}

// rootOf returns the root page on which a program has last opened a cursor. An intermediate result has none.
func (codes *Opcodes) rootOf(program []operation, cursor int32) (root int32, isStored bool) {
	for _, o := range slices.Backward(program) {
		opens := o.opcode == codes.OpenRead || o.opcode == codes.OpenWrite || o.opcode == codes.ReopenIdx
		if opens && o.p1 == cursor {
			return o.p2, true
		}
	}
	return 0, false
}
