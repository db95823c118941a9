package likecheck

import (
	"bytes"
	"fmt"
	"slices"
	"unicode/utf8"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/db/sqltext"
)

// textColumn returns the column from which a matched blob has come, if storing all its blobs as text changes nothing
// outside of its row, except through triggers. It returns "" if there is none, or if the blob may have come from another
// column.
func (t *table) textColumn(conn *sqlite.Conn, blob []byte) (found string, err error) {
	if t.searches != nil { // the UPDATE may change a generated column, and leave its FTS5 index behind
		return "", nil
	}
	// The affinity of a column may turn a text that looks like a number into one.
	const blobs = `SELECT %[1]s, CAST(CAST(%[1]s AS TEXT) AS NUMERIC) = CAST(%[1]s AS TEXT) FROM %[2]s WHERE typeof(%[1]s) = 'blob'`
	sources := 0
	for _, name := range t.plain {
		if !t.mayMatch(name) {
			continue
		}
		hasBlobs, hasMatch, isText := false, false, true
		err := model.Query(conn, fmt.Sprintf(blobs, sqltext.QuoteName(name), t.quoted()), func(row *sqlite.Stmt) error {
			isNumber, value := row.ColumnInt64(1) != 0, row.Column(0).Bytes
			hasBlobs, hasMatch = true, hasMatch || bytes.Equal(value, blob)
			isText = isText && !isNumber && utf8.Valid(value) && !slices.Contains(value, 0)
			return nil
		})
		if err != nil {
			return "", err
		}
		if hasBlobs {
			sources++
		}
		if hasMatch && isText {
			found = name
		}
	}
	if found == "" || sources != 1 {
		return "", nil
	}
	if changesKey, err := t.mayChangeKey(conn, found); err != nil || changesKey {
		return "", err
	}
	return found, nil
}

// mayMatch reports whether the value of a plain column may reach LIKE or GLOB. A virtual column may pass any of them on.
func (t *table) mayMatch(column string) bool {
	mentions := func(sql string) bool { return sqltext.Mentions(sql, column) }
	return t.virtual != nil || slices.ContainsFunc(t.indexes, mentions) || slices.ContainsFunc(t.checks, mentions) ||
		slices.ContainsFunc(t.stored, func(c sqltext.StoredColumn) bool { return mentions(c.Expression) })
}

// mayChangeKey reports whether a plain column, or any generated one, is on either side of a foreign key. A text never
// equals the blob on the other side.
func (t *table) mayChangeKey(conn *sqlite.Conn, column string) (bool, error) {
	const keys = `SELECT 1 FROM main.sqlite_schema AS s, builtin.pragma_foreign_key_list(s.name, 'main') AS k,
			builtin.pragma_table_xinfo(?1, 'main') AS c
		WHERE s.type = 'table' AND s.rootpage AND (c.name = ?2 OR c.hidden) AND (s.name = ?1 AND k."from" = c.name OR
			k."table" = ?1 COLLATE NOCASE AND coalesce(k."to" = c.name COLLATE NOCASE, c.pk = k.seq + 1))`
	found, err := model.QueryAll(conn, keys, func(*sqlite.Stmt) bool { return true }, t.name, column)
	return len(found) > 0, err
}
