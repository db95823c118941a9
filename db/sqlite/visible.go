package sqlite

import (
	"errors"
	"fmt"
	"strings"
	"unsafe"

	"modernc.org/libc"
	lib "modernc.org/sqlite/lib"
)

// InternalPrefix is the prefix of the names of rsqld's own tables. Statements that are prepared with
// [Conn.PrepareVisible] do not see them in the schema.
const InternalPrefix = "_rsqld"

// IsInternal reports whether a name begins with InternalPrefix. Like SQLite, it ignores case.
func IsInternal(name string) bool {
	return len(name) >= len(InternalPrefix) && strings.EqualFold(name[:len(InternalPrefix)], InternalPrefix)
}

// PrepareVisible is like Prepare, but for statements that read the schema and do not change it. They see a view of the
// schema table without the internal tables, also if a view or trigger reads it. PRAGMA table_list omits the internal
// tables too, and pragma_database_list the directories. The schema in the memory of the connection must be current and must not change until the statement has
// ended. Otherwise SQLite would compile the statement again without the view.
//
// SQLite finds a table by its name in a hash table of the connection. While the statement is compiled, the entry of the
// schema table refers to the view, and the entry of an internal table, the alias, refers to the schema table.
func (c *Conn) PrepareVisible(sql string) (stmt *Stmt, tail string, err error) {
	return c.PrepareVisibleWith(sql, VisibleOptions{FixedPlan: true})
}

// VisibleOptions are the options of PrepareVisibleWith.
type VisibleOptions struct {
	// FixedPlan makes the query plan independent of the arguments. Otherwise Step may compile the statement again, and
	// it sees the internal tables.
	FixedPlan bool
	// RowIDAliases adds oid and _rowid_ to the schema table. They conflict with such columns of other tables.
	RowIDAliases bool
}

// PrepareVisibleWith is PrepareVisible with options.
func (c *Conn) PrepareVisibleWith(sql string, o VisibleOptions) (stmt *Stmt, tail string, err error) {
	if c.db == 0 {
		return nil, "", ErrClosed
	}
	v, err := c.lib.visible()
	if err != nil {
		return nil, "", fmt.Errorf("compiling the view of the schema: %w", err)
	}
	if err := errors.Join(c.install(v.tableList, v.methods), c.install(v.databaseList, v.fileMethods)); err != nil {
		return nil, "", err
	}
	schema, alias := c.tableEntry(0, schemaTable), c.tableEntry(0, schemaAlias)
	if schema == nil || alias == nil {
		return nil, "", newError(CodeError, -1, "the schema of the database is not loaded, or has no table %s", schemaAlias)
	}
	address := alloc(c.tls, int(unsafe.Sizeof(*v.schema)))
	if address == 0 {
		return nil, "", newError(CodeNoMem, -1, "%v", errNoMemory)
	}
	defer release(c.tls, address)
	// With the name and the root page of the schema table, SQLite accepts all its names as qualifiers of columns. The
	// reference count prevents that SQLite frees the table.
	view, table := at[lib.TTable](address), at[lib.TTable](schema.Fdata)
	*view = *v.schema
	if o.RowIDAliases {
		*view = *v.aliased
	}
	if o.FixedPlan {
		defer c.setFlag(lib.SQLITE_EnableQPSG, c.flag(lib.SQLITE_EnableQPSG))
		c.setFlag(lib.SQLITE_EnableQPSG, true)
	}
	view.FzName, view.Ftnum, view.FpSchema, view.FnTabRef = table.FzName, table.Ftnum, table.FpSchema, 1<<15
	stamp, internal := c.SchemaStamp(), alias.Fdata
	alias.Fdata, schema.Fdata = schema.Fdata, address
	stmt, tail, err = c.prepare(sql, false, 0)
	if c.SchemaStamp() != stamp { // SQLite has freed the entries and may have compiled the statement without the view
		if stmt != nil {
			stmt.Release()
		}
		return nil, "", newError(CodeSchema, -1, "the schema has changed while the statement was compiled")
	}
	schema.Fdata, alias.Fdata = alias.Fdata, internal
	return stmt, tail, err
}

const (
	// schemaTable is the name under which SQLite keeps the schema table.
	schemaTable = "sqlite_master"
	// schemaAlias is an internal table that every database has.
	schemaAlias = InternalPrefix + "_meta"
	// visibleSQL defines the view of the schema table, and uses it and the lists. The view is temporary because
	// SQLite resolves the names of such a view when it is used.
	visibleSQL = `CREATE TABLE ` + schemaAlias + `(type text, name text, tbl_name text, rootpage int, sql text);
		CREATE TEMP VIEW visible AS SELECT rowid, ` + visibleRows + `;
		CREATE TEMP VIEW aliased AS SELECT rowid, rowid AS oid, rowid AS _rowid_, ` + visibleRows + `;
		SELECT * FROM visible, aliased, pragma_table_list, pragma_database_list`
	visibleRows = `* FROM main.` + schemaAlias + ` WHERE tbl_name NOT LIKE '\` + InternalPrefix + `%' ESCAPE '\'`
)

// visible contains the definitions that all connections of a library share. They belong to a database that is never
// closed.
type visible struct {
	lib *Library
	// schema is the view of the schema table, and aliased that with all names of the rowid. Connections use copies.
	schema, aliased *lib.TTable
	// tableList is the table-valued function pragma_table_list, and methods are its methods with those of this file.
	tableList *lib.TModule
	methods   uintptr
	// databaseList and fileMethods are the same for pragma_database_list.
	databaseList *lib.TModule
	fileMethods  uintptr
	// base contains SQLite's methods of pragma_table_list, and keep the closures to which methods points.
	base lib.Tsqlite3_module
	keep []any
}

func (l *Library) compileVisible() (*visible, error) {
	tls := libc.NewTLS()
	defer tls.Close()
	c := &Conn{lib: l, tls: tls}
	if c.mem = alloc(tls, blockSize); c.mem == 0 {
		return nil, errNoMemory
	}
	defer func() { release(tls, c.mem) }()
	if err := c.connect(":memory:", Options{Create: true}); err != nil {
		return nil, err
	}
	text, done := c.lend(visibleSQL)
	defer done()
	if rc := l.Exec(tls, c.db, text, 0, 0, 0); rc != lib.SQLITE_OK {
		return nil, c.failure(rc)
	}
	view, list := c.tableEntry(1, "visible"), c.module(tableListName)
	methods := mallocBlock(tls, int32(unsafe.Sizeof(lib.Tsqlite3_module{})))
	if view == nil || list == nil || methods == 0 {
		return nil, errNoMemory
	}
	v := &visible{lib: l, schema: at[lib.TTable](view.Fdata), tableList: list, methods: methods, base: *at[lib.Tsqlite3_module](list.FpModule)}
	v.aliased = at[lib.TTable](c.tableEntry(1, "aliased").Fdata)
	for view, rowIDs := range map[*lib.TTable]int{v.schema: 1, v.aliased: 3} {
		columns := unsafe.Slice(at[lib.TColumn](view.FaCol), rowIDs)
		for i := range columns {
			columns[i].FcolFlags |= lib.COLFLAG_HIDDEN // "*" does not include the rowid
		}
	}
	m := at[lib.Tsqlite3_module](methods)
	*m = v.base
	filter, next := filterMethod(v.filter), nextMethod(v.next)
	m.FxFilter, m.FxNext = pointer(filter), pointer(next)
	v.keep = []any{filter, next}
	return v, v.hideDirectories(c)
}

// tableEntry returns the entry of a table of the main (0) or the temporary (1) database, or nil if there is none.
func (c *Conn) tableEntry(database int, name string) *lib.THashElem {
	for p := c.schema(database).FtblHash.Ffirst; p != 0; p = at[lib.THashElem](p).Fnext {
		if entry := at[lib.THashElem](p); string(terminated(entry.FpKey)) == name {
			return entry
		}
	}
	return nil
}

// The methods of the table-valued function pragma_table_list that this file replaces.
type (
	filterMethod = func(tls *libc.TLS, cursor uintptr, index int32, name uintptr, argc int32, argv uintptr) int32
	nextMethod   = func(tls *libc.TLS, cursor uintptr) int32
)

// tableListName is the name of the function that lists the tables. nameColumn is the index of its column name.
const (
	tableListName = "pragma_table_list"
	nameColumn    = 1
)

// install replaces the methods of a table-valued function in the connection.
func (c *Conn) install(function *lib.TModule, methods uintptr) error {
	if m := c.module(goString(function.FzName)); m != nil && m.FpModule == methods {
		return nil
	}
	if rc := c.lib.CreateModuleV2(c.tls, c.db, function.FzName, methods, function.FpAux, 0); rc != lib.SQLITE_OK {
		return c.failure(rc)
	}
	return nil
}

// filter implements xFilter, which moves to the first row.
func (v *visible) filter(tls *libc.TLS, cursor uintptr, index int32, name uintptr, argc int32, argv uintptr) int32 {
	rc := function[filterMethod](v.base.FxFilter)(tls, cursor, index, name, argc, argv)
	return v.skipInternal(tls, cursor, rc)
}

// next implements xNext, which moves to the next row.
func (v *visible) next(tls *libc.TLS, cursor uintptr) int32 {
	return v.skipInternal(tls, cursor, function[nextMethod](v.base.FxNext)(tls, cursor))
}

// skipInternal moves to the next row that does not describe an internal table. rc is the result of the last move.
func (v *visible) skipInternal(tls *libc.TLS, cursor uintptr, rc int32) int32 {
	for rc == lib.SQLITE_OK {
		pragma := at[lib.TPragmaVtabCursor](cursor).FpPragma
		if pragma == 0 || !IsInternal(goString(v.lib.ColumnText(tls, pragma, nameColumn))) {
			break
		}
		rc = function[nextMethod](v.base.FxNext)(tls, cursor)
	}
	return rc
}
