package standins

import (
	"database/sql"
	"testing"

	"github.com/rsqld/rsqld/testcluster/internal/harness"
)

// A connection keeps texts in double quotes across an upgrade. Its LIKE matches blobs from that upgrade on.
func TestQuotesOutliveUpgrades(t *testing.T) {
	must := func(_ any, err error) {
		t.Helper()
		harness.Must(t, err)
	}
	node := startNode(t)
	admin, err := node.Connector().Open(t.Context())
	must(admin, err)
	defer admin.Close()
	upgrade := func(args ...string) {
		results, err := admin.Control(t.Context(), "upgrade", args...)
		must(results, err)
		must(nil, results.Close())
	}
	must(admin.ExecContext(t.Context(), "CREATE TABLE t(b)", nil))
	upgrade("back")
	name := node.name("")
	const write = `INSERT INTO t VALUES (x'61') RETURNING "text" || (b LIKE 'a')`
	var open []*sql.Tx
	uses := map[string]func(*sql.DB) *sql.Row{
		"a read":  func(pool *sql.DB) *sql.Row { return pool.QueryRow(`SELECT "text" || (x'61' LIKE 'a')`) },
		"a write": func(pool *sql.DB) *sql.Row { return pool.QueryRow(write) },
		"a prepared statement": func(pool *sql.DB) *sql.Row {
			stmt, err := pool.Prepare(write)
			must(stmt, err)
			return stmt.QueryRow()
		},
		"a transaction": func(pool *sql.DB) *sql.Row {
			tx, err := pool.Begin()
			must(tx, err)
			open = append(open, tx)
			return tx.QueryRow(write)
		},
	}
	pools := make(map[string]*sql.DB)
	for use := range uses {
		pools[use] = sql.OpenDB(plain{name: name})
		defer pools[use].Close()
		var got string
		if err := pools[use].QueryRow(write).Scan(&got); err != nil || got != "text0" {
			t.Errorf("before the upgrade, a write returns %q: %v", got, err)
		}
	}
	pool := sql.OpenDB(plain{name: name})
	defer pool.Close()
	must(pool.Exec(write))
	early, err := pool.Begin()
	must(early, err)
	uses["an earlier transaction"] = func(*sql.DB) *sql.Row {
		open = append(open, early)
		return early.QueryRow(write)
	}
	upgrade()
	if _, err := admin.ExecContext(t.Context(), write, nil); err == nil {
		t.Fatal("the driver rsqld takes a name for a text too")
	}
	for use, query := range uses {
		var got string
		if err := query(pools[use]).Scan(&got); err != nil || got != "text1" {
			t.Errorf("%s returns %q: %v", use, got, err)
		}
		for _, tx := range open { // they have the write lock
			must(nil, tx.Rollback())
		}
		open = nil
	}
}
