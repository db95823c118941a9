package sqlite

import (
	"errors"
	"fmt"
	"unsafe"

	"modernc.org/libc"
	lib "modernc.org/sqlite/lib"
)

// pragmaPrefix begins the names of the table-valued functions that return the rows of a PRAGMA.
const pragmaPrefix = "pragma_"

// AnswerPragmas gives rows to the tables pragma_NAME whose PRAGMA the authorizer ignores. queries contains a query with
// the columns of the PRAGMA for each name, and must not change. A PRAGMA that has no table in SQLite gets none.
func (c *Conn) AnswerPragmas(queries map[string]string) error {
	if c.db == 0 {
		return ErrClosed
	}
	tables, err := c.lib.pragmaTables()
	if err != nil {
		return fmt.Errorf("finding the tables of pragmas: %w", err)
	}
	c.pragmaAnswers = queries
	for _, t := range tables.all {
		if queries[t.name[len(pragmaPrefix):]] == "" {
			continue
		}
		name, done := c.lend(t.name)
		rc := c.lib.CreateModuleV2(c.tls, c.db, name, tables.methods, t.pragma, 0)
		done()
		if rc != lib.SQLITE_OK {
			return c.failure(rc)
		}
	}
	return nil
}

// pragmaTables contains what all connections of a library share.
type pragmaTables struct {
	all []pragmaTable
	// base contains SQLite's methods, which are the same for all pragmas. methods is a copy that points to keep.
	base    lib.Tsqlite3_module
	methods uintptr
	keep    filterMethod
}

type pragmaTable struct {
	name   string
	pragma uintptr // SQLite's static PragmaName
}

func (l *Library) findPragmaTables() (_ *pragmaTables, err error) {
	c, err := Open(":memory:", Options{Create: true, Library: l})
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, c.Close()) }()
	p := new(pragmaTables)
	// SQLite creates the module of a table when it looks for its name.
	const sql = "SELECT DISTINCT ?1 || p.name FROM pragma_pragma_list AS p, pragma_table_info(?1 || p.name)"
	err = c.eachRow(sql, func(row *Stmt) {
		name := row.ColumnText(0)
		m := c.module(name)
		p.all, p.base = append(p.all, pragmaTable{name, m.FpAux}), *at[lib.Tsqlite3_module](m.FpModule)
	}, Value{Type: Text, Bytes: []byte(pragmaPrefix)})
	if err != nil {
		return nil, err
	}
	p.methods, p.keep = mallocBlock(c.tls, int32(unsafe.Sizeof(p.base))), p.filter
	if p.methods == 0 {
		return nil, errNoMemory
	}
	m := at[lib.Tsqlite3_module](p.methods)
	*m = p.base
	m.FxFilter = pointer(p.keep)
	return p, nil
}

// filter implements xFilter, which moves to the first row. If the PRAGMA has none, the cursor runs the query instead.
func (p *pragmaTables) filter(tls *libc.TLS, address uintptr, index int32, id uintptr, argc int32, argv uintptr) int32 {
	cursor := at[lib.TPragmaVtabCursor](address)
	rc := function[filterMethod](p.base.FxFilter)(tls, address, index, id, argc, argv)
	if rc != lib.SQLITE_OK || cursor.FpPragma != 0 {
		return rc
	}
	open, _ := openConns.Load(tls)
	c, pragma := open.(*Conn), at[lib.TPragmaName](at[lib.TPragmaVtab](cursor.Fbase.FpVtab).FpName)
	query := allocString(tls, c.pragmaAnswers[goString(pragma.FzName)])
	if query == 0 {
		return lib.SQLITE_NOMEM
	}
	defer release(tls, query)
	rc = c.lib.PrepareV3(tls, c.db, query, -1, 0, address+unsafe.Offsetof(cursor.FpPragma), 0)
	if rc != lib.SQLITE_OK {
		return rc
	}
	return function[nextMethod](p.base.FxNext)(tls, address)
}
