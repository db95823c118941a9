package indexcheck

import (
	"slices"
	"strings"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/db/sqltext"
)

// table is a stored table.
type table struct {
	name     string
	hasRowID bool
	// objects contains the rows of sqlite_schema that have pages, by their folded names. All tables share it.
	objects map[string][]object
	indexes []*index
}

// object is a row of sqlite_schema.
type object struct {
	root uint32
	sql  string
}

type index struct {
	name string
	root uint32
	// fields are those of an entry. The first keyFields of them are the key, and the others identify the row.
	fields    []field
	keyFields int
	// condition is the WHERE clause of a partial index.
	condition          string
	isUnique, hasRowID bool
	// isTable is set for the primary key of a table without rowid. Its fields are only those of the key.
	isTable bool
	// readsTime is set if an expression calls one of timeFunctions. Equal entries are then no proof.
	readsTime bool
}

type field struct {
	// expression computes the field from a row.
	expression              string
	collation               collation
	isDescending, isNotNull bool
}

// column is a column of a table.
type column struct {
	name      string
	isNotNull bool
}

// The numbers with which PRAGMA index_xinfo reports fields that are not columns.
const rowIDField, expressionField = -1, -2

// listTables returns the stored tables, without their indexes.
func listTables(conn *sqlite.Conn) (tables []*table, err error) {
	objects := make(map[string][]object)
	err = model.Query(conn, "SELECT name, rootpage, sql FROM sqlite_schema WHERE rootpage > 0", func(row *sqlite.Stmt) error {
		name := sqltext.FoldName(row.ColumnText(0))
		objects[name] = append(objects[name], object{uint32(row.ColumnInt64(1)), row.ColumnText(2)})
		return nil
	})
	if err != nil {
		return nil, err
	}
	err = model.Query(conn, "PRAGMA main.table_list", func(row *sqlite.Stmt) error {
		if kind := row.ColumnText(2); kind != "view" && kind != "virtual" {
			tables = append(tables, &table{name: row.ColumnText(1), hasRowID: row.ColumnInt64(4) == 0, objects: objects})
		}
		return nil
	})
	return tables, err
}

// pragma returns a PRAGMA about a table or an index.
func pragma(name, argument string) string {
	return "PRAGMA main." + name + "(" + sqltext.QuoteName(argument) + ")"
}

func (t *table) loadIndexes(conn *sqlite.Conn) (err error) {
	t.indexes, err = model.QueryAll(conn, pragma("index_list", t.name), func(row *sqlite.Stmt) *index {
		return &index{
			name: row.ColumnText(1), isUnique: row.ColumnInt64(2) == 1, hasRowID: t.hasRowID,
			isTable: !t.hasRowID && row.ColumnText(3) == "pk",
		}
	})
	if err != nil || len(t.indexes) == 0 {
		return err
	}
	columns, err := model.QueryAll(conn, pragma("table_xinfo", t.name), func(row *sqlite.Stmt) column {
		return column{row.ColumnText(1), row.ColumnInt64(3) != 0}
	})
	if err != nil {
		return err
	}
	for _, x := range t.indexes {
		var terms []string
		if !x.isTable {
			found := t.objects[sqltext.FoldName(x.name)]
			if len(found) != 1 {
				return errUnproven
			}
			x.root = found[0].root
			terms, x.condition = sqltext.IndexTerms(found[0].sql)
		}
		if err := x.loadFields(conn, columns, terms); err != nil {
			return err
		}
	}
	return nil
}

// loadFields reads the fields of the index. terms are the expressions of its CREATE INDEX.
func (x *index) loadFields(conn *sqlite.Conn, columns []column, terms []string) error {
	x.readsTime = readsTime(x.condition) || slices.ContainsFunc(terms, readsTime)
	return model.Query(conn, pragma("index_xinfo", x.name), func(row *sqlite.Stmt) error {
		if row.ColumnInt64(5) == 1 {
			x.keyFields++
		} else if x.isTable {
			return nil
		}
		f := field{isDescending: row.ColumnInt64(3) == 1, collation: collations[sqltext.FoldName(row.ColumnText(4))]}
		switch number := row.ColumnInt64(1); {
		case number >= 0:
			f.expression, f.isNotNull = sqltext.QuoteName(columns[number].name), columns[number].isNotNull
		case number == rowIDField:
			f.expression = rowIDName(columns)
		case number == expressionField && len(x.fields) < len(terms):
			f.expression = "(" + terms[len(x.fields)] + ")"
			if x.condition != "" { // the expression may fail for other rows
				f.expression = "CASE WHEN (" + x.condition + ") THEN " + f.expression + " END"
			}
		}
		if f.expression == "" || f.collation == nil {
			return errUnproven
		}
		x.fields = append(x.fields, f)
		return nil
	})
}

// rowIDName returns a name of the rowid that no column has, or an empty string.
func rowIDName(columns []column) string {
	for _, name := range []string{"rowid", "oid", "_rowid_"} {
		if !slices.ContainsFunc(columns, func(c column) bool { return sqltext.FoldName(c.name) == name }) {
			return name
		}
	}
	return ""
}

// entriesQuery returns a query that reads only the table, in its stored order. For each index, a row of the result has
// the fields of the entry. For a partial index, a column before them is 1 if the index contains the entry.
func (t *table) entriesQuery() string {
	var results []string
	source := "NOT INDEXED"
	for _, x := range t.indexes {
		if x.isTable { // NOT INDEXED has no effect on such a table
			source = "INDEXED BY " + sqltext.QuoteName(x.name)
		}
		if x.condition != "" {
			results = append(results, "CASE WHEN ("+x.condition+") THEN 1 END")
		}
		for _, f := range x.fields {
			results = append(results, f.expression)
		}
	}
	return "SELECT " + strings.Join(results, ", ") + " FROM main." + sqltext.QuoteName(t.name) + " " + source
}

// timeFunctions accept arguments such as 'now' and 'localtime' in a query, but fail for them in an index.
var timeFunctions = []string{"date", "datetime", "julianday", "strftime", "time", "timediff", "unixepoch"}

// readsTime reports whether an expression calls one of timeFunctions.
func readsTime(expression string) bool {
	s := sqltext.NewScanner(expression)
	name := ""
	for t := s.Next(); t.Kind != sqltext.End; t = s.Next() {
		if t.Text == "(" && slices.Contains(timeFunctions, sqltext.FoldName(name)) {
			return true
		}
		name, _ = t.Name()
	}
	return false
}
