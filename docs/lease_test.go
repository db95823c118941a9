package docs_test

import (
	"database/sql"
	"errors"
	"os"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/rsqldtest"
)

// TestLease executes the recipe for a lease in consistency.md. A lease of 0 seconds has expired at the next statement.
func TestLease(t *testing.T) {
	blocks := readManual(t, os.DirFS(".")).pages["consistency.md"].sql
	if len(blocks) != 4 {
		t.Fatalf("the page has %d blocks of SQL, want the tables and three statements", len(blocks))
	}
	tables, acquire, renew, work := blocks[0], blocks[1], blocks[2], blocks[3]
	db := rsqldtest.New(t)
	if _, err := db.Exec(tables); err != nil {
		t.Fatal(err)
	}
	const hour, noRow = 3600, 0
	for _, step := range []struct {
		what, statement      string
		fence, seconds, want int
	}{
		{"the first holder acquires", acquire, 0, hour, 1},
		{"another one is refused", acquire, 0, hour, noRow},
		{"the first one works", work, 1, 0, 1},
		{"it renews", renew, 1, hour, 1},
		{"it releases", renew, 1, 0, 1},
		{"it cannot renew an expired lease", renew, 1, hour, noRow},
		{"the second holder acquires", acquire, 0, hour, 2},
		{"the first one cannot work", work, 1, 0, noRow},
		{"it cannot release the second one's lease", renew, 1, 0, noRow},
		{"the second one works", work, 2, 0, 2},
		{"a third one is refused", acquire, 0, hour, noRow},
	} {
		var args []any
		for name, value := range map[string]any{"name": "job", "holder": step.what, "text": step.what, "fence": step.fence, "seconds": step.seconds} {
			if strings.Contains(step.statement, ":"+name) {
				args = append(args, sql.Named(name, value))
			}
		}
		var got int
		if err := db.QueryRow(step.statement, args...).Scan(&got); err != nil && !errors.Is(err, sql.ErrNoRows) || got != step.want {
			t.Fatalf("%s: got %d, %v, want %d", step.what, got, err, step.want)
		}
	}
}
