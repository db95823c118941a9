package whole

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/sqlite"
)

// TestFullText proves that all nodes have equal tables after changes of full-text options were rolled back, and after
// transactions and restarts of nodes, and that later writes have equal results.
func TestFullText(t *testing.T) {
	Run(t, Options{Seed: 1}, func(c *Cluster) {
		client := c.Client()
		exec := func(texts ...string) {
			for _, text := range texts {
				c.must(client.Exec(text))
			}
		}
		exec("create virtual table f using fts5(a, b)", "create table r(what, id integer primary key)",
			"insert into f(rowid, a, b) values(1, 'apple apple apple', 'x'), (2, 'y', 'apple apple apple'), (3, 'pear', 'plum')",
			"insert into f(f, rank) values('automerge', 8)")
		for range 2 {
			undone := driver.Request{Atomic: true, SQL: "insert into f(f, rank) values('rank', 'bm25(0.01, 100.0)'); insert into t(id, name) values(1, 'x'), (1, 'x')"}
			if _, err := client.execute(c.Context(), undone); err == nil {
				c.Error("a request that violates a constraint succeeds")
			}
			c.must(client.Do(kindTransaction, time.Minute))
			exec("insert into r(what) select rowid from f where f match 'apple' order by rank limit 1", "insert into f(f) values('rebuild')")
			n := c.Follower()
			n.Kill()
			n.Start()
		}
	})
}

// TestOddFile proves that a valid but unusual SQLite file is either refused by a restore, or results in equal nodes
// also after later inserts.
func TestOddFile(t *testing.T) {
	for name, text := range map[string]string{
		"a column hides the largest rowid": "create table u(rowid text, a); insert into u(oid, a) values(9223372036854775807, 'largest')",
		"the largest rowid of a sequence":  "create table u(id integer primary key autoincrement, a); insert into u(a) values(1); update sqlite_sequence set rowid = 9223372036854775807",
	} {
		t.Run(name, func(t *testing.T) {
			Run(t, Options{Seed: 1}, func(c *Cluster) {
				path := filepath.Join(c.dir, "odd")
				conn, err := sqlite.Open(path, sqlite.Options{Create: true})
				c.must(err)
				c.must(conn.Exec(schema + ";" + text))
				c.must(conn.Close())
				client := c.Client()
				backup, err := openBackup(c.Context(), path)
				if err == nil {
					err = client.Restore(backup, nil)
				}
				if err != nil {
					c.Logf("refused: %v", err)
					return
				}
				for range 2 {
					c.must(client.Exec("insert into u(a) values('next')"))
					c.must(client.Exec("create table if not exists v(id integer primary key autoincrement); insert into v default values"))
				}
			})
		})
	}
}
