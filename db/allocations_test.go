//go:build !race

package db_test

import (
	"context"
	"database/sql"
	"math"
	"testing"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/rsqldtest"
)

// TestAllocations keeps the frequent requests from becoming slower unnoticed. Unlike times, allocations do not depend on the
// load of the machine. They are those of a leader without followers, of the driver and of database/sql together. The race
// detector would change them.
func TestAllocations(t *testing.T) {
	pool := rsqldtest.New(t)
	pool.SetMaxOpenConns(1)
	check := func(_ sql.Result, err error) {
		if err != nil {
			t.Fatal(err)
		}
	}
	check(pool.Exec(`CREATE TABLE note(id INTEGER PRIMARY KEY, owner INTEGER, body TEXT);
		WITH n(i) AS (SELECT 1 UNION SELECT i + 1 FROM n WHERE i < 2000) INSERT INTO note SELECT i, i, 'note ' || i FROM n`))
	const byKey = "SELECT owner FROM note WHERE id = ?"
	session := driver.WithLevel(context.Background(), driver.LevelSession)
	var owner int64
	var body string
	for _, test := range []struct {
		name string
		most float64
		run  func()
	}{
		{"a write", 76, func() { check(pool.Exec("INSERT INTO note(owner, body) VALUES (?, ?)", 1000, "a note")) }},
		{"a read", 37, func() { check(nil, pool.QueryRow(byKey, 1000).Scan(&owner)) }},
		{"a read at level session", 31, func() { check(nil, pool.QueryRowContext(session, byKey, 1000).Scan(&owner)) }},
		{"a read of 100 rows at level session", 331, func() {
			rows, err := pool.QueryContext(session, "SELECT owner, body FROM note WHERE id > ? LIMIT 100", 1000)
			for check(nil, err); rows.Next(); {
				check(nil, rows.Scan(&owner, &body))
			}
			check(nil, rows.Err())
		}},
		{"a transaction", 250, func() {
			tx, err := pool.Begin()
			check(nil, err)
			check(tx.Exec("UPDATE note SET owner = owner + 1 WHERE id = ?", 1000))
			check(nil, tx.QueryRow("SELECT owner FROM note WHERE id = ?", 1000).Scan(&owner))
			check(nil, tx.Commit())
		}},
	} {
		got := math.Inf(1)
		// The periodic work of the node adds to a round. They are short, so that some have none even on a slow machine.
		for range 80 {
			got = min(got, testing.AllocsPerRun(5, test.run))
		}
		t.Logf("%s makes %v allocations", test.name, got)
		if got > test.most {
			t.Errorf("%s makes %v allocations, want at most %v", test.name, got, test.most)
		}
	}
}
