package hrana

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"sync"
	"time"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/httpapi/internal/stateless"
	"github.com/rsqld/rsqld/db/sqltext"
)

// Some tools rebuild a table with one stream for each statement: PRAGMA foreign_keys=off, CREATE TABLE, INSERT, DROP TABLE and
// ALTER TABLE. The pragma ends with its stream, so the DROP would execute the ON DELETE actions of other tables. The pragma is not
// refused, because most rebuilds do not need it. The DROP is refused if it would change such rows.

const (
	// lostPragmaTime is how long a node remembers that a pragma has ended without being used.
	lostPragmaTime = 10 * time.Minute
	// successorPrefix begins the name of the new table of drizzle-kit. It shows a rebuild to a node that has not seen the pragma.
	successorPrefix = "__new_"
)

// lostPragmas contains the clients whose last PRAGMA foreign_keys has ended with its stream, each with that time.
type lostPragmas struct {
	mu    sync.Mutex
	since map[client]time.Time
}

type client struct{ user, database string }

func (l *lostPragmas) set(c client, isLost bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	maps.DeleteFunc(l.since, func(other client, at time.Time) bool { return other == c || time.Since(at) > lostPragmaTime })
	if l.since == nil {
		l.since = make(map[client]time.Time)
	}
	if isLost {
		l.since[c] = time.Now()
	}
}

func (l *lostPragmas) has(c client) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	at, found := l.since[c]
	return found && time.Since(at) <= lostPragmaTime
}

// checkRebuild precedes the requests of a new stream. It refuses a DROP TABLE that depends on a pragma of an earlier stream.
func (h *handler) checkRebuild(ctx context.Context, s *stream, o outline) *refusal {
	who := client{s.user, s.database}
	for statement := range o.statements() {
		if sqltext.PragmaWithValue(statement) == "foreign_keys" {
			h.notePragma(ctx, s, o)
			return nil
		}
		table, drops := droppedTable(statement)
		if !drops {
			continue
		}
		child, err := endangeredChild(ctx, s.conn, table, h.lostPragmas.has(who))
		if err != nil {
			return failureOf(err).refusal()
		}
		if child != "" {
			return invalid(fmt.Errorf("dropping the table %q would delete or change rows of %q, because PRAGMA foreign_keys=off lasts only "+
				"until its stream is closed; nothing was executed: send the pragma in one request with the DROP TABLE, or drop the "+
				"new table of the rebuild and repeat it after `rsqld set sql.foreign_keys=off`", table, child))
		}
	}
	return nil
}

// notePragma records whether the requests of a new stream set PRAGMA foreign_keys for later streams.
func (h *handler) notePragma(ctx context.Context, s *stream, o outline) {
	if o[len(o)-1].Type != "close" {
		return
	}
	// The request itself reports any other error of its pragma.
	err := stateless.CheckPragmas(ctx, s.conn, o.statements())
	h.lostPragmas.set(client{s.user, s.database}, errors.Is(err, stateless.ErrNotKept))
}

// droppedTable returns the table of a DROP TABLE.
func droppedTable(statement string) (table string, ok bool) {
	s := sqltext.NewScanner(sqltext.Skip(statement))
	if !s.Take("drop") || !s.Take("table") {
		return "", false
	}
	if s.Take("if") {
		s.Take("exists")
	}
	name := s.Next()
	if s.Next().Text == "." {
		name = s.Next()
	}
	return name.Name()
}

// endangeredChild returns a table with rows that dropping a parent would change in the course of a rebuild, or "".
func endangeredChild(ctx context.Context, conn *driver.Conn, parent string, lostPragma bool) (string, error) {
	const references = `SELECT t.name, k."from" FROM pragma_table_list AS t, pragma_foreign_key_list(t.name) AS k
		WHERE t.type = 'table' AND k."table" = ?1 COLLATE NOCASE AND t.name COLLATE NOCASE NOT IN (?1, ?2)
			AND k.on_delete NOT IN ('NO ACTION', 'RESTRICT') AND (SELECT * FROM pragma_foreign_keys)
			AND (?3 OR EXISTS (SELECT 1 FROM pragma_table_list WHERE name = ?2 COLLATE NOCASE))`
	columns, err := queryTexts(ctx, conn, references, parent, successorPrefix+parent, lostPragma)
	if err != nil {
		return "", err
	}
	for _, c := range columns {
		query := fmt.Sprintf("SELECT '' FROM %s WHERE %s NOT NULL LIMIT 1", sqltext.QuoteName(c[0]), sqltext.QuoteName(c[1]))
		if rows, err := queryTexts(ctx, conn, query); err != nil || len(rows) > 0 {
			return c[0], err
		}
	}
	return "", nil
}

// queryTexts returns the newest rows of a query whose values are texts.
func queryTexts(ctx context.Context, conn *driver.Conn, query string, args ...any) (rows [][]string, err error) {
	results, err := conn.Execute(ctx, driver.Request{SQL: query, Args: args, ReadOnly: true, Level: driver.LevelLinearizable})
	if err != nil {
		return nil, err
	}
	for results.NextResult() {
		for results.Next() {
			var row []string
			for _, value := range results.Row() {
				row = append(row, fmt.Sprint(value))
			}
			rows = append(rows, row)
		}
	}
	return rows, cmp.Or(results.Err(), results.Close())
}
