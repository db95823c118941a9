package rqlite

import (
	"errors"
	"slices"
	"strings"

	"github.com/rsqld/rsqld/db/sqltext"
)

// maxDeferred is the number of INSERT statements up to which parent rows may follow their children with deferred
// foreign keys. Each such row searches the children, so the time is quadratic.
const maxDeferred = 5000

// withoutForeignKeys returns the dump of another program in a form in which the order of its rows does not matter. Such
// a dump relies on SQLite's default, and may fill a table before the one that it refers to. It begins with BEGIN or a
// pragma for foreign keys, only creates and fills tables, and turns foreign keys on at most at its end. Other scripts
// are returned unchanged.
//
// A person may write a script of this form too. Foreign keys are therefore only deferred, unless the script turns them
// off or has an order that needs it.
func withoutForeignKeys(script string) string {
	var kept strings.Builder
	d := dumpOrder{parents: map[string][]reference{}, awaited: map[string]bool{}, keys: map[reference]bool{}}
	begun, on, off := false, false, false
	for statement := range sqltext.Statements(script) {
		h, control := sqltext.ParseHead(statement), sqltext.ParseControl(statement)
		keys := h.HasValue && (h.Pragma() == "foreign_keys" || h.Pragma() == "defer_foreign_keys")
		if keys && h.Pragma() == "foreign_keys" {
			on, off = on || h.TurnsOn(), off || !h.TurnsOn()
		}
		switch {
		case !begun && !keys && !control.Begins():
			return script
		case !keys && control == sqltext.NoControl && (on || sqltext.First(statement).Is("with") || !d.add(h)):
			return script
		case !keys:
			kept.WriteString(statement)
		}
		begun = true
	}
	switch {
	case len(d.parents) == 0:
		return script
	case off, d.lateSchema, d.lateRows && d.inserts > maxDeferred:
		return "PRAGMA foreign_keys=OFF;" + kept.String()
	}
	return "PRAGMA defer_foreign_keys=ON;" + kept.String()
}

var errVirtualTables = errors.New("the dump inserts a virtual table, such as one of FTS5 or R-tree, into the " +
	"schema, which no request may do: replace the database with `rsqld restore FILE`, or by sending the SQLite file")

// checkVirtualTables refuses a dump that creates virtual tables as sqlite3 and Python write them.
func checkVirtualTables(script string) error {
	if !strings.Contains(script, "writable_schema") {
		return nil
	}
	for statement := range sqltext.Statements(script) {
		h := sqltext.ParseHead(statement)
		if h.Inserts() && slices.Contains([]string{"sqlite_schema", "sqlite_master"}, sqltext.FoldName(h.Name)) {
			return errVirtualTables
		}
	}
	return nil
}

// reference is a table and the first column of a key in it, if that is named.
type reference struct{ table, column string }

// dumpOrder describes the order in which a dump creates and fills tables. All names are folded.
type dumpOrder struct {
	parents map[string][]reference // for each table that was created
	keys    map[reference]bool     // those of all tables
	awaited map[string]bool        // the tables to which the rows so far may refer
	inserts int
	// lateSchema is set if a parent table or the index of its key follows rows, which fails even with deferred keys.
	// lateRows is set if rows may follow their children.
	lateSchema, lateRows bool
}

// add notes a statement, and reports whether it changes no rows but those of the tables that were created before it and
// of SQLite's own.
func (d *dumpOrder) add(h sqltext.Head) bool {
	switch table := sqltext.FoldName(h.Name); {
	case h.Verb.Is("create"):
		d.create(h)
	case h.Schema != "" && sqltext.FoldName(h.Schema) != "main" && h.ChangesRows():
		return false // no dump fills a temporary table
	case h.Verb.Is("insert"):
		parents, created := d.parents[table]
		d.inserts, d.lateRows = d.inserts+1, d.lateRows || d.awaited[table]
		for _, parent := range parents {
			d.awaited[parent.table] = true
		}
		return created || strings.HasPrefix(table, "sqlite_")
	case h.Verb.Is("delete"):
		return table == "sqlite_sequence"
	case h.Verb.Is("drop"):
		return h.IsConditional
	default:
		return h.Verb.Is("pragma", "analyze")
	}
	return true
}

// create notes a CREATE statement.
func (d *dumpOrder) create(h sqltext.Head) {
	switch table := sqltext.FoldName(h.Name); {
	case h.Modifier.Is("temp", "temporary"): // no dump has one
	case h.Object.Is("table"):
		d.parents[table], d.lateSchema = references(h.Tail), d.lateSchema || d.awaited[table]
		for _, parent := range d.parents[table] {
			d.keys[parent] = true
		}
	case h.Modifier.Is("unique"):
		d.lateSchema = d.lateSchema || d.inserts > 0 && d.keys[referenceTo(h.Table, h.Tail)]
	}
}

// references returns the parents in the definition of a table.
func references(s sqltext.Scanner) (found []reference) {
	for t := s.Next(); t.Kind != sqltext.End; t = s.Next() {
		if t.Is("references") {
			table, _ := s.Next().Name()
			found = append(found, referenceTo(table, s))
		}
	}
	return found
}

// referenceTo returns the reference to a table. s reads the tokens after its name.
func referenceTo(table string, s sqltext.Scanner) reference {
	var column string
	if s.Next().Text == "(" {
		column, _ = s.Next().Name()
	}
	return reference{sqltext.FoldName(table), sqltext.FoldName(column)}
}
