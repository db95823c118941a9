package policy

import (
	"fmt"
	"slices"
	"strings"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/db/sqltext"
)

// SQLite stores the expressions of a schema as text, and resolves their names whenever it reads the schema. Some names
// are valid without a column: one in double quotes is then a text, and true, false and rowid have a meaning of their
// own. An ALTER TABLE that adds or removes a column with such a name changes the expression, but not what was computed
// with it. Under the rule StableExpressions, such an index is rebuilt, and for a CHECK or a generated column the ALTER
// is refused.

// builtinNames have a meaning in an expression if no column has them.
var builtinNames = []string{"true", "false", "rowid", "oid", "_rowid_"}

// timeKeywords are valid names of columns, but always mean the time in an expression.
var timeKeywords = []string{"current_date", "current_time", "current_timestamp"}

// alteration is a change of the columns of a table, or a new CHECK.
type alteration struct {
	// table is the table, and column the folded name that is added or removed.
	database, table, column string
	// verb is add, rename or drop. The column of a rename is its new name.
	verb string
	// becomesTime is the folded old name of a column that is renamed to one of timeKeywords without quotes.
	becomesTime string
	// addsCheck reports whether a CHECK is added, and no column.
	addsCheck bool
}

// parseAlteration returns the change of a valid ALTER TABLE, or false if it is no alteration.
func parseAlteration(sql, database, table string) (a alteration, ok bool) {
	s := sqltext.NewScanner(sqltext.Skip(sql))
	if !s.Take("alter") {
		return a, false // EXPLAIN
	}
	s.Next() // TABLE
	s.Next()
	t := s.Next()
	if t.Text == "." {
		s.Next()
		t = s.Next()
	}
	if t.Is("add") && s.Take("constraint", "check") {
		return alteration{database: database, table: table, addsCheck: true}, true
	}
	if !t.Is("add", "rename", "drop") || s.Take("to", "constraint") {
		return a, false
	}
	s.Take("column")
	name := s.Next()
	if t.Is("rename") {
		old, _ := name.Name()
		s.Take("to")
		name = s.Next()
		if name.Is(timeKeywords...) {
			a.becomesTime = sqltext.FoldName(old)
		}
	}
	column, _ := name.Name()
	a.database, a.table, a.column, a.verb = database, table, sqltext.FoldName(column), strings.ToLower(t.Text)
	return a, true
}

// changesMeaning reports whether the alteration changes an expression of the table that contains a name. SQLite itself
// puts texts in single quotes before it renames or drops a column, and refuses to drop a column that is in use.
func (a alteration) changesMeaning(t sqltext.Token) bool {
	if a.becomesTime != "" {
		return t.Is(a.becomesTime)
	}
	name, _ := t.Name()
	if t.Kind == sqltext.String || sqltext.FoldName(name) != a.column {
		return false
	}
	return slices.Contains(builtinNames, a.column) || a.verb == "add" && t.Text[0] == '"'
}

// check returns an error if the alteration changes the meaning of a CHECK or a generated column in a CREATE TABLE.
func (a alteration) check(create string) *model.PolicyError {
	depth, outside := 0, -1 // outside is the depth around the current expression, or -1
	s := sqltext.NewScanner(create)
	for previous, t := (sqltext.Token{}), s.Next(); t.Kind != sqltext.End; previous, t = t, s.Next() {
		after := s
		switch next := after.Next().Text; {
		case t.Text == "(":
			if depth == 1 && previous.Is("check", "as") {
				outside = depth
			}
			depth++
		case t.Text == ")":
			depth--
			if depth == outside {
				outside = -1
			}
		case outside >= 0 && next != "(" && next != "." && !previous.Is("collate", "as") && a.changesMeaning(t):
			return a.refusal(t)
		}
	}
	return nil
}

func (a alteration) refusal(t sqltext.Token) *model.PolicyError {
	remedy := "choose another name, or create the table again"
	if a.becomesTime != "" {
		remedy = "put the new name in double quotes"
	} else if !slices.Contains(builtinNames, a.column) {
		remedy = fmt.Sprintf("first run ALTER TABLE %s RENAME c TO c for any of its columns c, "+
			"which puts such texts in single quotes", sqltext.QuoteName(a.table))
	}
	return model.NotSupported(fmt.Sprintf("a change of the column %q of %q", a.column, a.table),
		fmt.Sprintf("%s in a CHECK or a generated column of the table would get another meaning; %s", t.Text, remedy))
}

// affects reports whether a CREATE INDEX contains the name of the column. In an index, a text in single quotes can name
// one too.
func (a alteration) affects(create string) bool {
	inside := false
	s := sqltext.NewScanner(create)
	for t := s.Next(); t.Kind != sqltext.End; t = s.Next() {
		name, isName := t.Name()
		if inside && isName && sqltext.FoldName(name) == a.column {
			return true
		}
		inside = inside || t.Text == "("
	}
	return false
}

// checkTestable returns an error if SQLite cannot test the rows of the table for a new CHECK. It looks for those in
// which the expression "IS FALSE", and takes this word for a column if there is one.
func (a alteration) checkTestable(conn *sqlite.Conn, version uint32) error {
	named := "SELECT 1 FROM " + model.Builtin("pragma_table_xinfo", version) +
		"(?1, ?2) WHERE name = 'false' COLLATE NOCASE"
	return model.Query(conn, named, func(*sqlite.Stmt) error {
		return model.NotSupported(fmt.Sprintf("a new CHECK beside the column \"false\" of %q", a.table),
			"SQLite would not test the existing rows correctly; rename the column first")
	}, a.table, a.database)
}

// PrepareAlteration must be called before the prepared statement runs. It returns the REINDEX statements that must
// follow it, or an error if it must not run.
func (p *Preparer) PrepareAlteration(stmt *sqlite.Stmt) (rebuilds []string, err error) {
	f := &p.Analysis
	if !f.IsAlter || !model.StableExpressions.In(f.version) {
		return nil, nil
	}
	a, ok := parseAlteration(stmt.SQL(), f.alteredIn, f.alteredTable)
	if !ok {
		return nil, nil
	}
	if a.addsCheck {
		return nil, a.checkTestable(p.Conn, f.version)
	}
	schema := sqltext.QuoteName(a.database)
	objects := "SELECT type, name, sql FROM " + schema +
		".sqlite_master WHERE tbl_name = ?1 COLLATE NOCASE ORDER BY name"
	err = model.Query(p.Conn, objects, func(row *sqlite.Stmt) error {
		switch kind, sql := row.ColumnText(0), row.ColumnText(2); {
		case kind == "index" && a.affects(sql):
			rebuilds = append(rebuilds, "REINDEX "+schema+"."+sqltext.QuoteName(row.ColumnText(1)))
		case kind == "table":
			if refusal := a.check(sql); refusal != nil {
				return refusal
			}
		}
		return nil
	}, a.table)
	return rebuilds, err
}
