package sqlite

import lib "modernc.org/sqlite/lib"

// SaveRowEstimate returns a function that restores the number of rows that the query planner assumes for a table of
// the database "main" or "temp", or nil if the table is not in the schema. The authorizer's function may call it.
//
// SQLite raises this number to 1,000 when it compiles a CREATE INDEX, even one that never runs. Query plans and PRAGMA
// optimize depend on it until the schema is read again. If the statement does run, it raises the number again.
func (c *Conn) SaveRowEstimate(database, table string) (restore func()) {
	number := 0
	if database == "temp" {
		number = 1
	}
	entry := c.tableEntry(number, table)
	if entry == nil { // the index belongs to a CREATE TABLE
		return nil
	}
	rows, stamp := at[lib.TTable](entry.Fdata).FnRowLogEst, c.SchemaStamp()
	return func() {
		if c.SchemaStamp() != stamp { // SQLite has discarded the schema, and the table with it
			return
		}
		if entry := c.tableEntry(number, table); entry != nil {
			at[lib.TTable](entry.Fdata).FnRowLogEst = rows
		}
	}
}

// RowEstimate is a copy of the number of rows that the query planner assumes for a table. The zero value has no table.
//
// Deprecated: Use [Conn.SaveRowEstimate].
type RowEstimate struct {
	restore *func() // a pointer, so that the type is comparable
}

// RowEstimateOf returns the estimate for a table of the database "main" or "temp", or the zero value if the table is
// not in the schema.
//
// Deprecated: Use [Conn.SaveRowEstimate].
func RowEstimateOf(c *Conn, database, table string) RowEstimate {
	if restore := c.SaveRowEstimate(database, table); restore != nil {
		return RowEstimate{&restore}
	}
	return RowEstimate{}
}

// Restore gives the table this estimate again, unless SQLite has discarded the schema meanwhile.
//
// Deprecated: Call the result of [Conn.SaveRowEstimate].
func (e RowEstimate) Restore() {
	if e.restore != nil {
		(*e.restore)()
	}
}
