package likecheck

import (
	"fmt"
	"slices"
	"strings"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/db/sqltext"
)

// table is one whose definition, or that of one of its indexes, may call LIKE or GLOB.
type table struct {
	name string
	// operands contains the folded names before these operators.
	operands []string
	checks   []string
	stored   []sqltext.StoredColumn
	// plain contains the columns that are not generated, and required the generated ones that must not be NULL.
	plain, required []string
}

// listTables returns the tables in the order of their names.
func listTables(conn *sqlite.Conn) (tables []*table, err error) {
	const definitions = `SELECT t.name, t.sql, d.sql
		FROM main.sqlite_schema AS d JOIN main.sqlite_schema AS t ON t.name = d.tbl_name COLLATE NOCASE
		WHERE d.rootpage > 0 AND t.type = 'table' AND (instr(lower(d.sql), 'like') OR instr(lower(d.sql), 'glob'))
		ORDER BY t.name`
	err = model.Query(conn, definitions, func(row *sqlite.Stmt) error {
		operands, calls := sqltext.PatternOperands(row.ColumnText(2))
		if !calls {
			return nil
		}
		if name := row.ColumnText(0); tables == nil || tables[len(tables)-1].name != name {
			t := &table{name: name}
			t.checks, t.stored = sqltext.TableExpressions(row.ColumnText(1))
			tables = append(tables, t)
		}
		t := tables[len(tables)-1]
		for _, name := range operands {
			t.operands = append(t.operands, sqltext.FoldName(name))
		}
		return nil
	})
	for i := 0; err == nil && i < len(tables); i++ {
		err = tables[i].loadColumns(conn)
	}
	return tables, err
}

func (t *table) loadColumns(conn *sqlite.Conn) error {
	const name, notNull, hidden = 1, 3, 6
	return model.Query(conn, "PRAGMA main.table_xinfo("+sqltext.QuoteName(t.name)+")", func(row *sqlite.Stmt) error {
		switch {
		case row.ColumnInt64(hidden) == 0:
			t.plain = append(t.plain, row.ColumnText(name))
		case row.ColumnInt64(notNull) != 0:
			t.required = append(t.required, row.ColumnText(name))
		}
		return nil
	})
}

func (t *table) quoted() string { return "main." + sqltext.QuoteName(t.name) }

func (t *table) matchedColumns() []string {
	return slices.DeleteFunc(slices.Clone(t.plain), func(name string) bool {
		return !slices.Contains(t.operands, sqltext.FoldName(name))
	})
}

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
