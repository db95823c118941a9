package sqlite

import (
	"math"

	lib "modernc.org/sqlite/lib"
)

// Trees returns a bit for each table and index that the statement or its triggers use, and for each that they write.
// Several can share a bit. All bits are set for a virtual table, for a field of the header such as user_version, and
// with a library other than the newest SQLite.
func (s *Stmt) Trees() (used, written uint64) {
	if s.handle == 0 || !s.c.lib.isNewest() {
		return math.MaxUint64, math.MaxUint64
	}
	for program := range s.programs() {
		for i := range program {
			switch o := &program[i]; o.opcode {
			case lib.OP_OpenRead, lib.OP_ReopenIdx:
				used |= 1 << (o.p2 & 63)
			case lib.OP_OpenWrite:
				written |= 1 << (o.p2 & 63)
			case lib.OP_Clear:
				written |= 1 << (o.p1 & 63)
			case lib.OP_VOpen, lib.OP_VUpdate, lib.OP_ReadCookie, lib.OP_SetCookie:
				return math.MaxUint64, math.MaxUint64
			}
		}
	}
	return used | written, written
}
