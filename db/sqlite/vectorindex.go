package sqlite

import (
	"fmt"
	"slices"

	lib "modernc.org/sqlite/lib"

	"github.com/rsqld/rsqld/db/internal/vector"
	"github.com/rsqld/rsqld/db/sqltext"
)

// A vector index is an ordinary index on the expression libsql_vector_idx(column), whose value is always NULL. It names
// a column for vector_top_k(), and it makes SQLite call the function for each new value, which the function checks.
//
// SQLite does not tell a function for which column it is called. The program of the statement does: it inserts the
// result into an index, whose definition names the column.

// IndexOpcodes are the opcodes with which a program inserts an entry into an index.
type IndexOpcodes struct{ OpenWrite, MakeRecord, Insert byte }

// vectorColumn is the column of a vector index.
type vectorColumn struct {
	vector.Index
	// dimensions is the number in the type of the column. 0 permits all vectors.
	dimensions int
	// rowid is a name of the rowid that no column of the table has, or empty.
	rowid string
}

// check returns an error if the vector has other dimensions than the column.
func (column vectorColumn) check(v vector.Vector) error {
	if column.dimensions != 0 && v.Dimensions() != column.dimensions {
		// Mastra reads the two numbers from this text.
		return fmt.Errorf("dimensions are different: %d != %d: the column %s.%s needs vectors with %[2]d", v.Dimensions(), column.dimensions, column.Table, column.Column)
	}
	return nil
}

// index implements libsql_vector_idx(X, ...).
func (call vectorCall) index() error {
	if Type(call.lib.ValueType(call.tls, argument(call.argv, 0))) == Null {
		return nil
	}
	v, err := call.checked(1)
	if err != nil {
		return err
	}
	column, known := call.vectors.columns[call.context]
	if !known {
		if column, err = call.indexedColumn(); err != nil {
			return err
		}
		if call.vectors.columns == nil {
			call.vectors.columns = make(map[uintptr]vectorColumn)
		}
		call.vectors.columns[call.context] = column
	}
	return column.check(v)
}

// indexedColumn returns the column whose value the call adds to a vector index. It is zero for other calls, such as those
// of DELETE and of PRAGMA integrity_check.
func (call vectorCall) indexedColumn() (column vectorColumn, err error) {
	context := at[lib.Tsqlite3_context](call.context)
	program := call.lib.program(context.FpVdbe)
	sql := terminated(call.lib.SQL(call.tls, context.FpVdbe))
	if err := call.charge(len(program) + len(sql)); err != nil {
		return column, err
	}
	defer call.nest()()
	if index, creates := vector.ParseIndex(string(sql)); creates {
		return call.columnOf(createdIn(program, call.lib.IndexOpcodes), index)
	}
	open, inserts := call.lib.IndexOpcodes.destination(program, int(context.FiOp))
	if !inserts {
		return column, nil
	}
	return call.columnAt(open)
}

// columnAt returns the column of the index that an operation opens. It is zero if that is no vector index.
func (c *Conn) columnAt(open operation) (vectorColumn, error) {
	index, found, err := c.findIndex(schemaName(open), "rootpage = ?", Value{Type: Integer, Int: int64(open.p2)})
	if err != nil || !found {
		return vectorColumn{}, err
	}
	return c.columnOf(schemaName(open), index)
}

// destination returns the operation that opens the index into which INSERT or UPDATE puts the result of the function at
// an address of the program. The result is the first field of a record, whose register precedes those of its fields.
func (o IndexOpcodes) destination(program []operation, address int) (open operation, found bool) {
	result, rest := program[address].p3, program[address:]
	record := slices.IndexFunc(rest, func(op operation) bool { return op.opcode == o.MakeRecord })
	if record < 0 || rest[record].p1 != result || rest[record].p3 != result-1 {
		return open, false
	}
	insert := slices.IndexFunc(rest, func(op operation) bool { return op.opcode == o.Insert && op.p2 == result-1 })
	if insert < 0 {
		return open, false
	}
	i := slices.IndexFunc(program, func(op operation) bool { return op.opcode == o.OpenWrite && op.p1 == rest[insert].p1 })
	if i < 0 {
		return open, false
	}
	return program[i], true
}

// createdIn returns the database of a CREATE INDEX, which is the only one that its program writes.
func createdIn(program []operation, o IndexOpcodes) string {
	return schemaName(program[slices.IndexFunc(program, func(op operation) bool { return op.opcode == o.OpenWrite })])
}

// schemaName returns the name of the database in which an operation opens a table or an index.
func schemaName(open operation) string {
	if open.p3 == 1 {
		return "temp"
	}
	return "main"
}

// findIndex returns the vector index whose row in the schema table satisfies a condition.
func (c *Conn) findIndex(schema, condition string, arg Value) (index vector.Index, found bool, err error) {
	err = c.eachRow("SELECT sql FROM "+schema+".sqlite_master WHERE type = 'index' AND "+condition, func(row *Stmt) {
		index, found = vector.ParseIndex(row.ColumnText(0))
	}, arg)
	return index, found, err
}

// columnOf returns the column of an index, or an error for an index that cannot be searched.
func (c *Conn) columnOf(schema string, index vector.Index) (vectorColumn, error) {
	column := vectorColumn{Index: index}
	if _, err := index.Distance(); err != nil {
		return column, err
	}
	rowids := []string{"_rowid_", "rowid", "oid"}
	err := c.eachRow("PRAGMA "+schema+".table_xinfo("+sqltext.QuoteName(index.Table)+")", func(row *Stmt) {
		name := sqltext.FoldName(row.ColumnText(1))
		if name == sqltext.FoldName(index.Column) {
			column.dimensions = vector.ColumnDimensions(row.ColumnText(2))
		}
		rowids = slices.DeleteFunc(rowids, func(rowid string) bool { return rowid == name })
	})
	if len(rowids) > 0 {
		column.rowid = rowids[0]
	}
	return column, err
}
