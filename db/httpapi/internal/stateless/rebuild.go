package stateless

import (
	"cmp"
	"context"
	"fmt"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/sqltext"
)

// successorPrefix begins the name of the new table of drizzle-kit. It shows a rebuild to a node that has not seen the pragma.
const successorPrefix = "__new_"

// ChildOfRebuilt returns a table whose rows would change if a table were dropped in the course of a rebuild, or "". isLost reports
// that PRAGMA foreign_keys=off is lost, which also shows a rebuild.
func ChildOfRebuilt(ctx context.Context, conn *driver.Conn, table string, isLost bool) (string, error) {
	const references = `SELECT t.name, k."from" FROM pragma_table_list AS t, pragma_foreign_key_list(t.name) AS k
		WHERE t.type = 'table' AND k."table" = ?1 COLLATE NOCASE AND t.name <> ?1 COLLATE NOCASE
			AND k.on_delete NOT IN ('NO ACTION', 'RESTRICT') AND (SELECT * FROM pragma_foreign_keys)
			AND (?3 OR EXISTS (SELECT 1 FROM pragma_table_list WHERE name = ?2 COLLATE NOCASE))`
	return FirstReferring(ctx, conn, references, table, successorPrefix+table, isLost)
}

// FirstReferring returns a table that has a value in its column, among the tables and columns that a query returns, or "".
func FirstReferring(ctx context.Context, conn *driver.Conn, references string, args ...any) (string, error) {
	columns, err := QueryTexts(ctx, conn, references, args...)
	if err != nil {
		return "", err
	}
	for _, c := range columns {
		query := fmt.Sprintf("SELECT 1 FROM %s WHERE %s NOT NULL LIMIT 1", sqltext.QuoteName(c[0]), sqltext.QuoteName(c[1]))
		if rows, err := QueryTexts(ctx, conn, query); err != nil || len(rows) > 0 {
			return c[0], err
		}
	}
	return "", nil
}

// QueryTexts returns the newest rows of a query, with the values as texts. NULL is the empty text.
func QueryTexts(ctx context.Context, conn *driver.Conn, query string, args ...any) ([][]string, error) {
	return QueryTextsAt(ctx, conn, driver.LevelLinearizable, query, args...)
}

// QueryTextsAt is QueryTexts at a level.
func QueryTextsAt(ctx context.Context, conn *driver.Conn, level driver.Level, query string, args ...any) (rows [][]string, err error) {
	results, err := conn.Execute(ctx, driver.Request{SQL: query, Args: args, ReadOnly: true, Level: level})
	if err != nil {
		return nil, err
	}
	for results.NextResult() {
		for results.Next() {
			row := make([]string, len(results.Row()))
			for i, value := range results.Row() {
				if value != nil {
					row[i] = fmt.Sprint(value)
				}
			}
			rows = append(rows, row)
		}
	}
	return rows, cmp.Or(results.Err(), results.Close())
}
