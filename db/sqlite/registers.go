package sqlite

import (
	"bytes"
	"iter"
	"unsafe"

	lib "modernc.org/sqlite/lib"
)

// minRegisterValue is the size in bytes of the smallest value that RegisterBytes counts.
const minRegisterValue = 512

// RegisterBytes returns the total size of the texts, blobs and rows in the registers of the running statement. Only a
// hook or a progress callback may call it.
//
// The result depends only on the statement and the rows that it reads. Therefore it includes only values whose memory
// belongs to the register. At the end of a run SQLite releases this memory but keeps pointers to other memory, which
// make a cached statement differ from a new one.
func (c *Conn) RegisterBytes() (bytes int64) {
	c.eachMeasured(func(handle uintptr) { bytes += c.lib.registerBytes(handle) })
	return bytes
}

// eachMeasured visits the running statement, and within InNestedUserSQL also its nested statements.
func (c *Conn) eachMeasured(visit func(handle uintptr)) {
	if c.running == 0 {
		return
	}
	visit(c.running)
	if !c.InNestedUserSQL() {
		return
	}
	for handle := range c.allStatements() {
		if handle != c.running && *c.lib.State.of(handle) == lib.VDBE_RUN_STATE && !c.lib.fillsCache(handle) {
			visit(handle)
		}
	}
}

func (l *Library) registerBytes(handle uintptr) (bytes int64) {
	for i := range uintptr(*l.NRegisters.of(handle)) {
		p := *l.Registers.of(handle) + i*unsafe.Sizeof(lib.TMem{})
		m := at[lib.TMem](p)
		if m.Fflags&(lib.MEM_Str|lib.MEM_Blob) == 0 || m.Fflags&lib.MEM_Dyn == 0 && (m.FszMalloc == 0 || m.Fz != m.FzMalloc) {
			continue
		}
		size := int64(m.Fn)
		if m.Fflags&lib.MEM_Zero != 0 {
			size += int64(*at[int32](p)) // nZero, the number of zeros after the value
		}
		if size >= minRegisterValue {
			bytes += size
		}
	}
	return bytes
}

// Registers returns the number of registers that RegisterBytes visits.
func (c *Conn) Registers() (count int) {
	c.eachMeasured(func(handle uintptr) { count += int(*c.lib.NRegisters.of(handle)) })
	return count
}

// ValueOperations returns how many operations in the program of the statement, and in those of its triggers, process whole
// texts or blobs. Between two progress callbacks, each operation that is not in a loop can run once.
//
// The result is that of the program without arguments, also after Step has compiled another one for them.
func (s *Stmt) ValueOperations() int {
	if s.handle == 0 {
		return 0
	}
	s.counted = true
	return s.valueOperations
}

// RecountOperations makes ValueOperations describe the current program instead, unless it has been called.
func (s *Stmt) RecountOperations() {
	if s.handle == 0 || s.counted {
		return
	}
	s.valueOperations = 0
	for range s.operationsOnValues() {
		s.valueOperations++
	}
}

// ShortenTexts lets edit replace the constant texts in the program of a statement that has not run, such as the rows of
// PRAGMA table_info. No text may become longer.
func (s *Stmt) ShortenTexts(edit func(texts []string) error) error {
	if s.handle == 0 || s.c.basic {
		return nil
	}
	var addresses []uintptr
	var texts []string
	for _, op := range s.c.lib.program(s.handle) {
		if op.opcode == s.c.lib.Extended.Opcodes.String8 && op.p4type == lib.P4_DYNAMIC {
			addresses, texts = append(addresses, op.p4), append(texts, goString(op.p4))
		}
	}
	if err := edit(texts); err != nil {
		return err
	}
	for i, text := range texts {
		if len(text) > len(terminated(addresses[i])) {
			return newError(CodeMisuse, -1, "the text %q is longer than the one that it replaces", text)
		}
		copy(view(addresses[i], len(text)+1), text+"\x00")
	}
	return nil
}

// operation is the structure VdbeOp, which is equal in all builds except for the names in a union.
type operation struct {
	opcode uint8
	p4type int8
	p5     uint16
	p1     int32
	p2, p3 int32
	p4     uintptr
}

// operationsOnValues returns the operations of the programs whose opcodes are in ValueOpcodes.
func (s *Stmt) operationsOnValues() iter.Seq[*operation] {
	return func(yield func(*operation) bool) {
		for program := range s.programs() {
			for i := range program {
				if bytes.IndexByte(s.c.lib.ValueOpcodes, program[i].opcode) >= 0 && !yield(&program[i]) {
					return
				}
			}
		}
	}
}

// program returns the program of a statement, or that of the trigger that it is running.
func (l *Library) program(handle uintptr) []operation {
	return unsafe.Slice(at[operation](*l.Operations.of(handle)), *l.NOperations.of(handle))
}

// programs returns the program of the statement, and those of its triggers.
func (s *Stmt) programs() iter.Seq[[]operation] {
	return func(yield func([]operation) bool) {
		if yield(s.c.lib.program(s.handle)) {
			s.subprograms()(yield)
		}
	}
}

// subprograms returns the programs of all triggers and actions of foreign keys that the statement may run.
func (s *Stmt) subprograms() iter.Seq[[]operation] {
	return func(yield func([]operation) bool) {
		for p := *s.c.lib.Programs.of(s.handle); p != 0; p = at[lib.TSubProgram](p).FpNext {
			sub := at[lib.TSubProgram](p)
			if !yield(unsafe.Slice(at[operation](sub.FaOp), sub.FnOp)) {
				return
			}
		}
	}
}

// LargestBlock returns the size in bytes of the largest block of memory that the connection has used. It is 0 without
// Options.Memory.
func (c *Conn) LargestBlock() int64 {
	if c.thread == nil {
		return 0
	}
	return c.thread.largest
}

// Stop ends the running statement with CodeInterrupt after a few further steps. Only a hook may call it. The caller
// must call ClearInterrupt when the statement has ended.
func (c *Conn) Stop() { *c.lib.IsInterrupted.of(c.db) = 1 }
