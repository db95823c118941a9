package stateless

import (
	"cmp"
	"context"
	"fmt"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/sqltext"
)

// PragmaValues returns the values of the pragmas in a session.
func PragmaValues(ctx context.Context, conn *driver.Conn, level driver.Level) (map[string]string, error) {
	rows, err := queryTextsAt(ctx, conn, level, "PRAGMA "+ForeignKeys+"; PRAGMA "+LegacyAlterTable)
	if err != nil {
		return nil, err
	}
	return map[string]string{ForeignKeys: rows[0][0], LegacyAlterTable: rows[1][0]}, nil
}

// queryTexts returns the newest rows of a query, with the values as texts. NULL is the empty text.
func queryTexts(ctx context.Context, conn *driver.Conn, query string, args ...any) ([][]string, error) {
	return queryTextsAt(ctx, conn, driver.LevelLinearizable, query, args...)
}

// queryTextsAt is queryTexts at a level.
func queryTextsAt(ctx context.Context, conn *driver.Conn, level driver.Level, query string, args ...any) (rows [][]string, err error) {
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
