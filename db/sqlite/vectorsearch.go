package sqlite

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"unsafe"

	"modernc.org/libc"
	lib "modernc.org/sqlite/lib"

	"github.com/rsqld/rsqld/db/sqltext"
)

// vector_top_k(index, vector, k) is a virtual table (https://sqlite.org/vtab.html#table_valued_functions). Its cursor is
// a query that sorts the rows of the indexed table by their distance. SQLite keeps only k rows while it sorts.

const (
	searchName = "vector_top_k"
	// searchTable has a hidden column for each of the searchArguments. id is the rowid, or the primary key of a table without one.
	searchTable     = "CREATE TABLE x(idx HIDDEN, vector HIDDEN, k HIDDEN, id)"
	searchArguments = 3
)

// search is a cursor of vector_top_k().
type search struct {
	// query returns the id of the nearest rows, and their rowid or NULL. It is nil after the last one.
	query *Stmt
	// rank is the number of the current row, from 1. It is the rowid for a table without one.
	rank int64
	// arguments contains copies of the sqlite3_values for the hidden columns, or zeros. SQLite passes only one condition
	// on such a column to the search, and tests all others against the column.
	arguments [searchArguments]uintptr
}

func (c *Conn) installSearch() error {
	c.vectors.searches = make(map[uintptr]*search)
	return c.createTableFunction(searchName, searchModule, lib.Tsqlite3_module{
		FxConnect: pointer(searchConnect), FxBestIndex: pointer(searchBestIndex), FxOpen: pointer(searchOpen),
		FxClose: pointer(searchClose), FxFilter: pointer(searchFilter), FxNext: pointer(searchNext),
		FxEof: pointer(searchEOF), FxColumn: pointer(searchColumn), FxRowid: pointer(searchRowID),
	})
}

func searchConnect(tls *libc.TLS, db, _ uintptr, _ int32, _, table, _ uintptr) int32 {
	return declareTableFunction(tls, db, table, searchTable)
}

// searchBestIndex passes the arguments to searchFilter. It reports the table to the authorizer as a function, because a
// read of it cannot be distinguished from that of a stored table with the same name.
func searchBestIndex(tls *libc.TLS, table, plan uintptr) int32 {
	c, info := connOf(tls), at[lib.Tsqlite3_index_info](plan)
	if c.authorizer.check(int32(OpFunction), 0, c.module(searchName).FzName, 0, 0) != lib.SQLITE_OK {
		return lib.SQLITE_AUTH
	}
	switch given, usable := passArguments(info, 0, searchArguments); {
	case given != 1<<searchArguments-1:
		return c.tableResult(searchName, table,
			errors.New("it needs three arguments: the name of a vector index, a vector and a number of rows"))
	case !usable:
		return lib.SQLITE_CONSTRAINT // SQLite tries another order of the tables
	}
	// The high cost makes the search the outer loop of a join. It then runs once, and its order is that of the result.
	info.FestimatedCost, info.FestimatedRows = 1e9, 10
	return lib.SQLITE_OK
}

func searchOpen(tls *libc.TLS, _, cursor uintptr) int32 {
	p := alloc(tls, int(unsafe.Sizeof(lib.Tsqlite3_vtab_cursor{})))
	if p == 0 {
		return lib.SQLITE_NOMEM
	}
	*at[uintptr](cursor), connOf(tls).vectors.searches[p] = p, new(search)
	return lib.SQLITE_OK
}

func searchClose(tls *libc.TLS, cursor uintptr) int32 {
	c := connOf(tls)
	defer c.nest()()
	c.vectors.searches[cursor].end()
	c.vectors.searches[cursor].freeArguments(c)
	delete(c.vectors.searches, cursor)
	release(tls, cursor)
	return lib.SQLITE_OK
}

func searchFilter(tls *libc.TLS, cursor uintptr, _ int32, _ uintptr, _ int32, argv uintptr) int32 {
	c := connOf(tls)
	if c.vectors.keepsArguments && !c.vectors.searches[cursor].copyArguments(c, argv) {
		return lib.SQLITE_NOMEM
	}
	effort, err := c.vectors.searches[cursor].begin(c, argv)
	if err == nil {
		err = c.charge(effort)
	}
	return c.tableResult(searchName, at[lib.Tsqlite3_vtab_cursor](cursor).FpVtab, err)
}

func searchNext(tls *libc.TLS, cursor uintptr) int32 {
	c := connOf(tls)
	defer c.nest()()
	return c.tableResult(searchName, at[lib.Tsqlite3_vtab_cursor](cursor).FpVtab, c.vectors.searches[cursor].next())
}

func searchEOF(tls *libc.TLS, cursor uintptr) int32 {
	return libc.BoolInt32(connOf(tls).vectors.searches[cursor].query == nil)
}

func searchColumn(tls *libc.TLS, cursor, ctx uintptr, column int32) int32 {
	c := connOf(tls)
	switch s := c.vectors.searches[cursor]; {
	case column == searchArguments:
		c.lib.ResultValue(tls, ctx, *c.lib.ResultRow.of(s.query.handle))
	case s.arguments[column] != 0:
		c.lib.ResultValue(tls, ctx, s.arguments[column])
	}
	return lib.SQLITE_OK
}

func searchRowID(tls *libc.TLS, cursor, rowid uintptr) int32 {
	s := connOf(tls).vectors.searches[cursor]
	*at[int64](rowid) = s.rank
	if s.query.ColumnType(1) != Null {
		*at[int64](rowid) = s.query.ColumnInt64(1)
	}
	return lib.SQLITE_OK
}

// copyArguments replaces the arguments, and reports whether there was memory for them.
func (s *search) copyArguments(c *Conn, argv uintptr) bool {
	s.freeArguments(c)
	for i := range s.arguments {
		if s.arguments[i] = c.lib.Extended.Planner.CopyValue(c.tls, argument(argv, i)); s.arguments[i] == 0 {
			return false
		}
	}
	return true
}

func (s *search) freeArguments(c *Conn) {
	for i, value := range s.arguments {
		if value != 0 {
			c.lib.Extended.Planner.FreeValue(c.tls, value)
			s.arguments[i] = 0
		}
	}
}

// begin scans the table and moves to the nearest row. It returns the effort of the scan.
func (s *search) begin(c *Conn, argv uintptr) (effort int, err error) {
	v, _, err := c.vectorValue(argument(argv, 1))
	if err != nil {
		return 0, err
	}
	// Clients in JavaScript send whole numbers as floats.
	t, k := Type(c.lib.ValueType(c.tls, argument(argv, 2))), c.lib.ValueDouble(c.tls, argument(argv, 2))
	if t != Integer && t != Float || k < 0 || k != math.Trunc(k) {
		return 0, errors.New("the third argument must be a whole number of rows that is not negative")
	}
	defer c.nest()()
	s.end()
	s.rank = 0
	schema, column, err := c.searchedColumn(goString(c.lib.ValueText(c.tls, argument(argv, 0))))
	if err != nil {
		return 0, err
	}
	if err := cmp.Or(v.Check(), column.check(v)); err != nil {
		return 0, err
	}
	sql, err := c.searchQuery(schema, column)
	if err != nil {
		return 0, err
	}
	if s.query, err = c.bound(sql, Value{Type: Blob, Bytes: v}, Value{Type: Integer, Int: int64(min(k, 1<<62))}); err != nil {
		return 0, err
	}
	if err := s.next(); err != nil || s.query == nil {
		return 0, err
	}
	const rowSteps = 8 // approximately
	return int(s.query.Steps()) * (stepEffort + v.Dimensions()/rowSteps), nil
}

func (s *search) next() error {
	s.rank++
	row, err := s.query.Step()
	if !row {
		s.end()
	}
	return err
}

func (s *search) end() {
	if s.query != nil {
		s.query.Release()
		s.query = nil
	}
}

// searchedColumn returns the database and the column of the vector index with a name, which may begin with that of the
// database.
func (c *Conn) searchedColumn(name string) (schema string, column vectorColumn, err error) {
	schemas := []string{"main"}
	if c.HasTemporary() {
		schemas = []string{"temp", "main"}
	}
	for _, schema := range schemas {
		// findIndex returns the last row, so an index whose own name has the prefix is preferred.
		condition := "?1 COLLATE NOCASE IN (name, '" + schema + ".' || name) ORDER BY length(name)"
		index, found, err := c.findIndex(schema, condition, Value{Type: Text, Bytes: []byte(name)})
		if found && err == nil {
			column, err = c.columnOf(schema, index)
		}
		if found || err != nil {
			return schema, column, err
		}
	}
	return "", column, fmt.Errorf("there is no vector index %+.100q: create it with CREATE INDEX name ON table (libsql_vector_idx(column))", name)
}

// searchQuery returns the query of a search. Its arguments are the vector and the number of rows.
func (c *Conn) searchQuery(schema string, column vectorColumn) (string, error) {
	table := sqltext.QuoteName(column.Table)
	var key []string // of a table without a rowid
	err := c.eachRow("PRAGMA "+schema+".index_info("+table+")", func(row *Stmt) { key = append(key, sqltext.QuoteName(row.ColumnText(2))) })
	if err != nil {
		return "", err
	}
	var id, rowid string
	switch {
	case len(key) == 1:
		id, rowid = key[0], "NULL"
	case len(key) == 0 && column.rowid != "":
		id, rowid = column.rowid, column.rowid
	default:
		return "", fmt.Errorf("the table %s needs a rowid, or a primary key with one column", column.Table)
	}
	distance, err := column.Distance()
	return fmt.Sprintf("SELECT %[1]s, %[2]s FROM %[3]s.%[4]s WHERE typeof(%[5]s) <> 'null' AND (%[6]s\n) ORDER BY %[7]s(%[5]s, ?1) NULLS LAST, 1 LIMIT ?2",
		id, rowid, schema, table, sqltext.QuoteName(column.Column), cmp.Or(column.Condition, "1"), distance), err
}
