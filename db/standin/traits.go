package standin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	rsqld "github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/sqltext"
)

// Traits are properties of a driver, and of the SQLite in it, that a [Conn] imitates.
type Traits struct {
	// LikeBlobs reports whether LIKE and GLOB match blobs.
	LikeBlobs bool
	// BusyMs is the result of PRAGMA busy_timeout until the program sets it.
	BusyMs int
	// LazyPrepare reports that Prepare compiles nothing, so that its tables need not exist yet.
	LazyPrepare bool
	// QueriesTakeArguments reports that each statement of a Query removes its arguments from the list.
	QueriesTakeArguments bool
	// QueriesRunLast reports that Query only compiles the statements before the last one.
	QueriesRunLast bool
}

// skipsInQuery reports whether a statement has no effect if rest follows it. Most pragmas act when they are compiled.
func (t Traits) skipsInQuery(statement, rest string) bool {
	return t.QueriesRunLast && sqltext.Skip(rest) != "" && !sqltext.First(statement).Is("pragma")
}

// systemZone is the local time zone of C. A program can replace that of Go.
var systemZone = time.Local

// isUTC reports whether a zone equals UTC in the years for which SQLite asks the system.
func isUTC(zone *time.Location) bool {
	for t := time.Unix(0, 0).In(zone); !t.IsZero() && t.Year() < 2038; _, t = t.ZoneBounds() {
		if _, offset := t.Zone(); offset != 0 {
			return false
		}
	}
	return true
}

// imitate gives a new session the behaviour of the program's SQLite.
func (c *Conn) imitate(ctx context.Context) error {
	blobs, utc := c.name.Traits.LikeBlobs, isUTC(systemZone) && isUTC(time.Local)
	c.pragmas.busyMs = c.name.Traits.BusyMs
	values, err := c.ask(ctx, fmt.Sprintf(
		"PRAGMA like_blobs=%t; PRAGMA local_time=%t; PRAGMA recursive_triggers; PRAGMA like_blobs", blobs, utc))
	switch isKnown := len(values) == 2; { // SQLite ignores an unknown pragma
	case err != nil:
	case isKnown && values[0] != int64(0):
		_, err = c.ask(ctx, "PRAGMA recursive_triggers=off")
	case !isKnown && (blobs || !utc):
		err = errors.New("LIKE on blobs and local time would differ from this program's driver until the cluster " +
			"has execution version 5: upgrade all nodes, or build with the stand-in of their release")
	}
	return err
}

// ask executes pragmas of the session, which need no leader, and returns their values.
func (c *Conn) ask(ctx context.Context, text string) (values []any, err error) {
	results, err := c.session.Execute(ctx, rsqld.Request{SQL: text, ReadOnly: true, Level: rsqld.LevelLocal})
	if err != nil {
		return nil, err
	}
	for results.NextResult() {
		for results.Next() {
			values = append(values, results.Row()[0])
		}
	}
	return values, cmp.Or(results.Err(), results.Close())
}
