package dump

import (
	"context"
	"errors"
	"fmt"

	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/db/sqltext"
)

// readings are the ways to match a name with a pattern. A backslash or an outer space may be a part of a name, so it
// escapes or is ignored only if the pattern selects nothing otherwise.
var readings = [...]string{
	`SELECT 1 WHERE ?1 LIKE ?2`,
	`SELECT 1 WHERE ?1 LIKE ?2 ESCAPE '\'`,
	`SELECT 1 WHERE ?1 LIKE trim(?2) ESCAPE '\'`,
}

// selection is the result of some patterns.
type selection struct {
	// names contains the folded names of the tables and views that match.
	names map[string]bool
	// unmatched contains the patterns that select nothing.
	unmatched []string
}

// selectNames applies patterns to the tables and views. It returns the cause of ctx when ctx ends.
func selectNames(
	ctx context.Context, conn *sqlite.Conn, tables map[string]listed, patterns []string,
) (selection, error) {
	s := selection{names: make(map[string]bool)}
	for _, pattern := range patterns {
		isMatched := false
		for i := 0; i < len(readings) && !isMatched; i++ {
			err := queryUntil(ctx, conn, objectsSQL, func(row *sqlite.Stmt) error {
				kind, name := row.ColumnText(0), sqltext.FoldName(row.ColumnText(1))
				if kind != "table" && kind != "view" || tables[name].shadow {
					return nil
				}
				matches, err := hasRows(conn, readings[i], name, pattern)
				if matches {
					s.names[name], isMatched = true, true
				}
				return err
			})
			if err != nil {
				return selection{}, err
			}
		}
		if !isMatched {
			s.unmatched = append(s.unmatched, pattern)
		}
	}
	return s, nil
}

// ErrUnmatched is wrapped by the error for a pattern that selects nothing.
var ErrUnmatched = errors.New("no table or view matches")

// CheckPatterns returns an error of [ErrUnmatched] if a pattern of [Read] selects nothing. It returns the cause of ctx
// when ctx ends.
func CheckPatterns(ctx context.Context, conn *sqlite.Conn, patterns []string) error {
	tables, err := listTables(conn)
	if err != nil {
		return fmt.Errorf("reading the schema: %w", err)
	}
	s, err := selectNames(ctx, conn, tables, patterns)
	if err != nil {
		return fmt.Errorf("reading the schema: %w", err)
	}
	if len(s.unmatched) > 0 {
		return fmt.Errorf("%w %.200q: `.tables` in the shell lists them", ErrUnmatched, s.unmatched[0])
	}
	return nil
}
