package sqlite

import (
	"cmp"
	"fmt"

	"github.com/rsqld/rsqld/db/internal/vector"
	"github.com/rsqld/rsqld/db/sqltext"
)

// For INSERT INTO a SELECT * FROM b, SQLite copies the entries of equal indexes and does not compute their expressions. So
// libsql_vector_idx() does not see the vectors, although the columns may have different dimensions.

// indexCopy contains the operations that open the source and the destination of such a copy.
type indexCopy struct{ from, to operation }

// indexCopies returns the copies in the statement and its triggers. Their code opens both indexes, rewinds the source, and
// reads its entries with RowData.
func (s *Stmt) indexCopies() (copies []indexCopy) {
	codes := &s.c.lib.Extended.Opcodes
	for program := range s.programs() {
		var c indexCopy
		for _, op := range program {
			switch {
			case op.opcode == codes.OpenRead:
				c.from = op
			case op.opcode == codes.OpenWrite:
				c.to = op
			case op.opcode == codes.RowData && op.p1 == c.from.p1 && op.p3 == 1:
				copies = append(copies, c)
			}
		}
	}
	return copies
}

// CheckCopiedVectors returns an error if the statement, which has run, may have copied entries into a vector index whose
// column now has a vector with other dimensions. It reads rows only if the source permits such vectors.
func (s *Stmt) CheckCopiedVectors() error {
	if s.handle == 0 || s.copiesNothing {
		return nil
	}
	copies := s.indexCopies()
	s.copiesNothing = len(copies) == 0
	for _, c := range copies {
		to, err := s.c.columnAt(c.to)
		if err != nil {
			return err
		}
		from, err := s.c.columnAt(c.from)
		if err == nil && to.dimensions != 0 && to.dimensions != from.dimensions {
			err = s.c.checkStored(schemaName(c.to), to)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// checkStored returns an error for the first vector of an index that has other dimensions than its column.
func (c *Conn) checkStored(schema string, column vectorColumn) error {
	sql := fmt.Sprintf("SELECT vector(%[1]s) FROM %[2]s.%[3]s WHERE typeof(%[1]s) <> 'null' AND (%[4]s\n)",
		sqltext.QuoteName(column.Column), schema, sqltext.QuoteName(column.Table), cmp.Or(column.Condition, "1"))
	s, err := c.bound(sql)
	if err != nil {
		return err
	}
	defer s.finalize()
	for {
		if row, err := s.Step(); err != nil || !row {
			return err
		}
		v, err := vector.FromBlob(s.ColumnRaw(0))
		if err == nil {
			err = column.check(v)
		}
		if err != nil {
			return newError(CodeError, -1, "libsql_vector_idx: %v", err)
		}
	}
}
