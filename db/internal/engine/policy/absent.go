package policy

import (
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/db/sqltext"
)

// dropNothing is a write without an effect: no user can create an object with this name.
const dropNothing = "DROP VIEW IF EXISTS sqlite_none"

// dropsAbsentSeries reports whether a statement is DROP TABLE or VIEW IF EXISTS generate_series, and no user has created
// such an object. SQLite would refuse to drop the function, but a program that defines its own series does not have it.
func (p *Preparer) dropsAbsentSeries(statement string) (bool, error) {
	s := sqltext.NewScanner(sqltext.Skip(statement))
	if !model.SearchedSeries.In(p.Analysis.version) ||
		!s.Take("drop") || !s.Take("table", "view") || !s.Take("if") || !s.Take("exists") {
		return false, nil
	}
	schema, name := qualifiedName(&s)
	if name != "generate_series" || s.Rest() != "" {
		return false, nil
	}
	objects := "SELECT 'main' AS place, type, name FROM main.sqlite_schema"
	if p.Conn.HasTemporary() {
		objects += " UNION ALL SELECT 'temp', type, name FROM temp.sqlite_schema"
	}
	isAbsent := true
	named := "SELECT 1 FROM (" + objects +
		") WHERE ?1 IN ('', place) AND type IN ('table', 'view') AND lower(name) = 'generate_series'"
	err := model.Query(p.Conn, named, func(*sqlite.Stmt) error {
		isAbsent = false
		return nil
	}, schema)
	return isAbsent, err
}

// qualifiedName reads [SCHEMA.]NAME, and folds both.
func qualifiedName(s *sqltext.Scanner) (schema, name string) {
	name, _ = s.Next().Name()
	if after := *s; after.Next().Text == "." {
		schema = name
		name, _ = after.Next().Name()
		*s = after
	}
	return sqltext.FoldName(schema), sqltext.FoldName(name)
}
