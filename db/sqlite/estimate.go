package sqlite

import lib "modernc.org/sqlite/lib"

// RowEstimate is a copy of the number of rows that the query planner assumes for a table. The zero value has no table.
//
// SQLite raises this number to 1,000 when it compiles a CREATE INDEX, even one that never runs. Query plans and PRAGMA
// optimize depend on it until the schema is read again. If the statement does run, it raises the number again.
type RowEstimate struct {
	c        *Conn
	stamp    SchemaStamp
	database int
	table    string
	rows     lib.TLogEst
}

// RowEstimateOf returns the estimate for a table of the database "main" or "temp", or the zero value if the table is not
// in the schema. The authorizer's function may call it.
func RowEstimateOf(c *Conn, database, table string) RowEstimate {
	e := RowEstimate{c: c, stamp: c.SchemaStamp(), table: table}
	if database == "temp" {
		e.database = 1
	}
	entry := c.tableEntry(e.database, table)
	if entry == nil {
		return RowEstimate{}
	}
	e.rows = at[lib.TTable](entry.Fdata).FnRowLogEst
	return e
}

// Restore gives the table this estimate again, unless SQLite has discarded the schema meanwhile.
func (e RowEstimate) Restore() {
	if e.c == nil || e.c.SchemaStamp() != e.stamp {
		return
	}
	if entry := e.c.tableEntry(e.database, e.table); entry != nil {
		at[lib.TTable](entry.Fdata).FnRowLogEst = e.rows
	}
}
