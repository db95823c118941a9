package stateless

import (
	"context"
	"fmt"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/sqltext"
)

// successorPrefix begins the name of the new table of drizzle-kit. It shows a rebuild to a node that has not seen the pragma.
const successorPrefix = "__new_"

// childOfRebuilt returns a table whose rows would change if a table were dropped in the course of a rebuild, or "". isLost reports
// that PRAGMA foreign_keys=off is lost, which also shows a rebuild.
func childOfRebuilt(ctx context.Context, conn *driver.Conn, table string, isLost bool) (string, error) {
	const references = `SELECT t.name, k."from"
		FROM builtin.pragma_table_list AS t, builtin.pragma_foreign_key_list(t.name) AS k
		WHERE t.type = 'table' AND k."table" = ?1 COLLATE NOCASE AND t.name <> ?1 COLLATE NOCASE
			AND k.on_delete NOT IN ('NO ACTION', 'RESTRICT') AND (SELECT * FROM builtin.pragma_foreign_keys)
			AND (?3 OR EXISTS (SELECT 1 FROM builtin.pragma_table_list WHERE name = ?2 COLLATE NOCASE))`
	return firstReferring(ctx, conn, references, table, successorPrefix+table, isLost)
}

// firstReferring returns a table that has a value in its column, among the tables and columns that a query returns, or "".
func firstReferring(ctx context.Context, conn *driver.Conn, references string, args ...any) (string, error) {
	columns, err := queryTexts(ctx, conn, references, args...)
	if err != nil {
		return "", err
	}
	for _, c := range columns {
		query := fmt.Sprintf("SELECT 1 FROM %s WHERE %s NOT NULL LIMIT 1", sqltext.QuoteName(c[0]), sqltext.QuoteName(c[1]))
		if rows, err := queryTexts(ctx, conn, query); err != nil || len(rows) > 0 {
			return c[0], err
		}
	}
	return "", nil
}
