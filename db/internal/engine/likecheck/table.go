package likecheck

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/db/sqltext"
)

// table is one whose definition, or that of one of its indexes, may call LIKE or GLOB.
type table struct {
	name   string
	checks []string
	stored []sqltext.StoredColumn
	// indexes contains the definitions of the indexes that may call LIKE or GLOB.
	indexes []string
	// plain contains the columns that are not generated, and required the generated ones that must not be NULL.
	plain, virtual, required []string
	// relied contains the virtual columns on whose values a foreign key or one of the searches relies.
	relied []string
	// searches contains the FTS5 tables that index a generated column, with this table as their external content.
	searches []string
}

// listTables returns the tables in the order of their names.
func listTables(conn *sqlite.Conn) (tables []*table, err error) {
	const definitions = `SELECT t.name, t.sql, d.sql, d.type
		FROM main.sqlite_schema AS d JOIN main.sqlite_schema AS t ON t.name = d.tbl_name COLLATE NOCASE
		WHERE d.rootpage > 0 AND t.type = 'table' AND (instr(lower(d.sql), 'like') OR instr(lower(d.sql), 'glob'))
		ORDER BY t.name`
	err = model.Query(conn, definitions, func(row *sqlite.Stmt) error {
		name, definition := row.ColumnText(0), row.ColumnText(2)
		if !sqltext.MayMatchPatterns(definition) {
			return nil
		}
		if tables == nil || tables[len(tables)-1].name != name {
			t := &table{name: name}
			t.checks, t.stored = sqltext.TableExpressions(row.ColumnText(1))
			tables = append(tables, t)
		}
		if t := tables[len(tables)-1]; row.ColumnText(3) == "index" {
			t.indexes = append(t.indexes, definition)
		}
		return nil
	})
	for i := 0; err == nil && i < len(tables); i++ {
		err = errors.Join(tables[i].loadColumns(conn), tables[i].loadDependents(conn))
	}
	return tables, err
}

func (t *table) loadColumns(conn *sqlite.Conn) error {
	const name, notNull, hidden = 1, 3, 6
	const plain, virtual = 0, 2
	return model.Query(conn, "PRAGMA main.table_xinfo("+sqltext.QuoteName(t.name)+")", func(row *sqlite.Stmt) error {
		switch row.ColumnInt64(hidden) {
		case plain:
			t.plain = append(t.plain, row.ColumnText(name))
			return nil
		case virtual:
			t.virtual = append(t.virtual, row.ColumnText(name))
		}
		if row.ColumnInt64(notNull) != 0 {
			t.required = append(t.required, row.ColumnText(name))
		}
		return nil
	})
}

// loadDependents finds what relies on the generated columns outside of the table and its indexes.
func (t *table) loadDependents(conn *sqlite.Conn) error {
	if t.virtual == nil && t.stored == nil {
		return nil
	}
	const dependents = `SELECT name, sql FROM main.sqlite_schema WHERE type = 'table' AND rootpage = 0
		UNION ALL SELECT NULL, "from" FROM builtin.pragma_foreign_key_list(?1, 'main')`
	return model.Query(conn, dependents, func(row *sqlite.Stmt) error {
		text := row.ColumnText(1)
		uses := func(column string) bool { return column == text }
		if row.Column(0).Type != sqlite.Null {
			if module, _ := sqltext.Module(text); module != "fts5" || !sqltext.Mentions(text, t.name) {
				return nil
			}
			uses = func(column string) bool { return sqltext.Mentions(text, column) }
			if slices.ContainsFunc(t.virtual, uses) ||
				slices.ContainsFunc(t.stored, func(c sqltext.StoredColumn) bool { return uses(c.Name) }) {
				t.searches = append(t.searches, row.ColumnText(0))
			}
		}
		for _, column := range t.virtual {
			if uses(column) {
				t.relied = append(t.relied, column)
			}
		}
		return nil
	}, t.name)
}

func (t *table) quoted() string { return "main." + sqltext.QuoteName(t.name) }

// staleTests returns for each stored column an expression that is 1 if the column differs from its definition.
func (t *table) staleTests() (tests []string) {
	for _, c := range t.stored {
		tests = append(tests, fmt.Sprintf("%s COLLATE BINARY IS NOT %s", sqltext.QuoteName(c.Name), c.Expression))
	}
	return tests
}

// violationTests returns for each constraint an expression that is 1 if a row violates it.
func (t *table) violationTests() (tests []string) {
	for _, check := range t.checks {
		tests = append(tests, "NOT "+check)
	}
	return append(tests, eachColumn("typeof(%s) = 'null'", t.required)...) // SQLite takes IS NULL for false there
}

func (t *table) hasBlobs(conn *sqlite.Conn) (bool, error) {
	found, err := model.QueryInt(conn, fmt.Sprintf("SELECT EXISTS (SELECT 1 FROM %s WHERE 'blob' IN (%s))",
		t.quoted(), strings.Join(eachColumn("typeof(%s)", t.plain), ", ")))
	return found != 0, err
}

// eachColumn formats each of the quoted names.
func eachColumn(format string, names []string) (texts []string) {
	for _, name := range names {
		texts = append(texts, fmt.Sprintf(format, sqltext.QuoteName(name)))
	}
	return texts
}
