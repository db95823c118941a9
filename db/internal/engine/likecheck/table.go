package likecheck

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/db/sqltext"
)

// table is one whose definition, or that of one of its indexes, may call LIKE or GLOB.
type table struct {
	name   string
	checks []string
	stored []sqltext.StoredColumn
	// plain contains the columns that are not generated, and required the generated ones that must not be NULL.
	plain, virtual, required []string
	// relied contains the virtual columns on whose values a foreign key or one of the searches relies.
	relied []string
	// searches contains the FTS5 tables that index a generated column, with this table as their external content.
	searches []string
}

// listTables returns the tables in the order of their names.
func listTables(conn *sqlite.Conn) (tables []*table, err error) {
	const definitions = `SELECT t.name, t.sql, d.sql
		FROM main.sqlite_schema AS d JOIN main.sqlite_schema AS t ON t.name = d.tbl_name COLLATE NOCASE
		WHERE d.rootpage > 0 AND t.type = 'table' AND (instr(lower(d.sql), 'like') OR instr(lower(d.sql), 'glob'))
		ORDER BY t.name`
	err = model.Query(conn, definitions, func(row *sqlite.Stmt) error {
		name := row.ColumnText(0)
		if sqltext.MayMatchPatterns(row.ColumnText(2)) && (tables == nil || tables[len(tables)-1].name != name) {
			t := &table{name: name}
			t.checks, t.stored = sqltext.TableExpressions(row.ColumnText(1))
			tables = append(tables, t)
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

// textColumn returns the column that contains a blob, if storing all its blobs as text changes nothing else. It returns
// "" if there is none, or if several columns contain that blob.
func (t *table) textColumn(conn *sqlite.Conn, blob []byte) (found string, err error) {
	// The affinity of a column may turn a text that looks like a number into one.
	const blobs = `SELECT %[1]s, CAST(CAST(%[1]s AS TEXT) AS NUMERIC) = CAST(%[1]s AS TEXT) FROM %[2]s WHERE typeof(%[1]s) = 'blob'`
	holders := 0
	for _, name := range t.plain {
		hasBlob, isText := false, true
		err := model.Query(conn, fmt.Sprintf(blobs, sqltext.QuoteName(name), t.quoted()), func(row *sqlite.Stmt) error {
			isNumber, value := row.ColumnInt64(1) != 0, row.Column(0).Bytes
			hasBlob = hasBlob || bytes.Equal(value, blob)
			isText = isText && !isNumber && utf8.Valid(value) && !slices.Contains(value, 0)
			return nil
		})
		if err != nil {
			return "", err
		}
		if hasBlob {
			holders++
		}
		if hasBlob && isText {
			found = name
		}
	}
	if isKey, err := t.isInForeignKey(conn, found); err != nil || isKey || holders != 1 {
		return "", err
	}
	return found, nil
}

// isInForeignKey reports whether a column is on either side of a foreign key. A text never equals the blob on the other.
func (t *table) isInForeignKey(conn *sqlite.Conn, column string) (bool, error) {
	const keys = `SELECT 1 FROM main.sqlite_schema AS s, builtin.pragma_foreign_key_list(s.name, 'main') AS k
		WHERE s.type = 'table' AND s.rootpage AND (s.name = ?1 AND k."from" = ?2 OR k."table" = ?1 COLLATE NOCASE AND
			coalesce(k."to", (SELECT name FROM builtin.pragma_table_info(?1, 'main') WHERE pk = k.seq + 1)) = ?2 COLLATE NOCASE)`
	found, err := model.QueryAll(conn, keys, func(*sqlite.Stmt) bool { return true }, t.name, column)
	return len(found) > 0, err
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
