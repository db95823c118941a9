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
		pragma, control := sqltext.PragmaWithValue(statement), sqltext.ParseControl(statement)
		keys := pragma == "foreign_keys" || pragma == "defer_foreign_keys"
		if pragma == "foreign_keys" {
			on, off = on || !turnsOff(statement), off || turnsOff(statement)
		}
		switch {
		case !begun && !keys && !control.Begins():
			return script
		case !keys && control == sqltext.NoControl && (on || !d.add(statement)):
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
		s := sqltext.NewScanner(sqltext.Skip(statement))
		if s.Take("insert") && slices.Contains([]string{"sqlite_schema", "sqlite_master"}, nameAfter(&s, "into")) {
			return errVirtualTables
		}
	}
	return nil
}

// turnsOff reports whether a pragma has the value off.
func turnsOff(pragma string) bool {
	s := sqltext.NewScanner(pragma)
	for t := s.Next(); t.Kind != sqltext.End; t = s.Next() {
		if t.Is("off", "false", "no") || t.Text == "0" {
			return true
		}
	}
	return false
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
func (d *dumpOrder) add(statement string) bool {
	s := sqltext.NewScanner(sqltext.Skip(statement))
	switch first := s.Next(); {
	case first.Is("create"):
		d.create(&s)
	case first.Is("insert"):
		table := nameAfter(&s, "or", "ignore", "replace", "into")
		parents, created := d.parents[table]
		d.inserts, d.lateRows = d.inserts+1, d.lateRows || d.awaited[table]
		for _, parent := range parents {
			d.awaited[parent.table] = true
		}
		return created || strings.HasPrefix(table, "sqlite_")
	case first.Is("delete"):
		return nameAfter(&s, "from") == "sqlite_sequence"
	case first.Is("drop"):
		s.Next()
		return s.Take("if")
	default:
		return first.Is("pragma", "analyze")
	}
	return true
}

// create notes the rest of a CREATE statement.
func (d *dumpOrder) create(s *sqltext.Scanner) {
	s.Take("virtual")
	switch {
	case s.Take("table"):
		table := nameAfter(s, "if", "not", "exists")
		d.parents[table], d.lateSchema = referencesAfter(s, "references"), d.lateSchema || d.awaited[table]
		for _, parent := range d.parents[table] {
			d.keys[parent] = true
		}
	case s.Take("unique"):
		isKey := func(r reference) bool { return d.keys[r] }
		d.lateSchema = d.lateSchema || d.inserts > 0 && slices.ContainsFunc(referencesAfter(s, "on"), isKey)
	}
}

// referencesAfter returns the table and the column after each occurrence of a keyword in the rest of a statement.
func referencesAfter(s *sqltext.Scanner, keyword string) (found []reference) {
	for t := s.Next(); t.Kind != sqltext.End; t = s.Next() {
		if !t.Is(keyword) {
			continue
		}
		r := reference{table: nameAfter(s)}
		if ahead := *s; ahead.Next().Text == "(" {
			r.column = nameAfter(&ahead)
		}
		found = append(found, r)
	}
	return found
}

// nameAfter consumes any of some keywords, and returns the folded name after them.
func nameAfter(s *sqltext.Scanner, keywords ...string) string {
	for s.Take(keywords...) {
	}
	name, _ := s.Next().Name()
	return sqltext.FoldName(name)
}
