package main

import (
	"context"
	"database/sql"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/driver"
)

func testPair(t *testing.T) *pair {
	t.Helper()
	p, err := newPair(t.Context(), 1)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := p.close(); err != nil {
			t.Error(err)
		}
	})
	if err := p.enter(t.Context()); err != nil {
		t.Fatal(err)
	}
	return p
}

// ways are the ways in which database/sql executes a text that writes.
var ways = map[string]func(context.Context, *sql.Conn, string, []any) error{
	"Exec": func(ctx context.Context, c *sql.Conn, text string, args []any) error {
		_, err := c.ExecContext(ctx, text, args...)
		return err
	},
	"Query": func(ctx context.Context, c *sql.Conn, text string, args []any) error {
		return c.QueryRowContext(ctx, text+" returning 1", args...).Scan(new(int))
	},
	"Prepare": func(ctx context.Context, c *sql.Conn, text string, args []any) error {
		stmt, err := c.PrepareContext(ctx, text)
		if err != nil {
			return err
		}
		defer stmt.Close()
		_, err = stmt.ExecContext(ctx, args...)
		return err
	},
	"BeginTx": func(ctx context.Context, c *sql.Conn, text string, args []any) error {
		tx, err := c.BeginTx(ctx, nil)
		if err != nil {
			return err
		}
		defer tx.Rollback() // after an error
		if _, err := tx.ExecContext(ctx, text, args...); err != nil {
			return err
		}
		return tx.Commit()
	},
	"BEGIN": func(ctx context.Context, c *sql.Conn, text string, args []any) error {
		_, err := c.ExecContext(ctx, "begin; "+text+"; commit", args...)
		return err
	},
}

// randomInserts returns one to three INSERT statements with random parameters, among them $6.
func randomInserts(random *rand.Rand) string {
	parameters := []string{"$1", "$2", "$3", "$5", "?", "?1", "?2", "?3", ":a", "@a", "$a", "'$1'", "0 /* $2 */"}
	pick := func() string { return parameters[random.IntN(len(parameters))] }
	statements := []string{fmt.Sprintf("insert into t values(%s, $6, %s)", pick(), pick())}
	for range random.IntN(3) {
		statements = append(statements, fmt.Sprintf("insert into t values(%s, %s, %s)", pick(), pick(), pick()))
	}
	random.Shuffle(len(statements), func(i, j int) { statements[i], statements[j] = statements[j], statements[i] })
	return strings.Join(statements, "; ")
}

// TestDollarNumbers proves that parameters such as $2 get the same arguments as with modernc.org/sqlite, also beside
// other parameters and in several statements.
func TestDollarNumbers(t *testing.T) {
	p, ctx, random := testPair(t), t.Context(), rand.New(rand.NewPCG(1, 2))
	if err := p.both(ctx, "create table t(a, b, c)"); err != nil {
		t.Fatal(err)
	}
	args := []any{"one", 2, 3.5, sql.Named("a", "named"), nil, []byte("six")}
	for range 30 {
		text := randomInserts(random)
		for name, way := range ways {
			var rows [2]outcome
			for i, session := range p.sessions {
				if err := way(ctx, session, text, args); err != nil {
					t.Fatalf("%s of %s in session %d: %v", name, text, i, err)
				}
				rows[i] = execute(ctx, session, "delete from t returning *")
			}
			if len(rows[0].rows) == 0 || !rows[0].equal(rows[1]) {
				t.Errorf("%s of %s: rsqld has %v, modernc.org/sqlite %v", name, text, rows[1], rows[0])
			}
		}
	}
}

// TestTimesOfSQLite proves that the driver reads a time as SQLite's date functions do.
func TestTimesOfSQLite(t *testing.T) {
	p := testPair(t)
	for _, clock := range []string{" 05:06", "T05:06", " 05:06:07", "T05:06:07.089"} {
		for _, zone := range []string{"", "Z", "z", " Z", "+00:00", " +00:00", "-03:30", "  +05:45 "} {
			text := "2021-03-04" + clock + zone
			var want int64
			if err := p.sessions[0].QueryRowContext(t.Context(), "select cast(round(unixepoch(?, 'subsec') * 1000) as integer)", text).Scan(&want); err != nil {
				t.Fatalf("%q: %v", text, err)
			}
			if got, ok := driver.ParseTime(text); !ok || !got.Equal(time.UnixMilli(want)) {
				t.Errorf("%q is %v, %v; for SQLite it is %v", text, got, ok, time.UnixMilli(want).UTC())
			}
		}
	}
}
