package nodes_test

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/testcluster/whole"
)

var vacuumBytes = flag.Int("vacuum.bytes", 24<<20, "the size of the database in TestVacuum; -short uses a quarter")

// VACUUM makes the file of every node smaller, and other clients write between its entries. The rows keep their rowids.
func TestVacuum(t *testing.T) {
	t.Parallel()
	size := int64(*vacuumBytes)
	if testing.Short() {
		size /= 4
	}
	dirs := make(map[int]string)
	noteDir := func(node int, config *db.Config) { dirs[node] = config.Data }
	whole.Run(t, whole.Options{Configure: noteDir}, func(c *whole.Cluster) {
		admin := c.Admin()
		queryOf(c, admin, "create table large(a, b); create table other(a)")
		rows := size / 1000
		for done := int64(0); done < rows; done += 20_000 {
			queryOf(c, admin, fmt.Sprintf(`insert into large with recursive n(i) as
				(select %d union all select i + 1 from n where i < %d) select i, zeroblob(950) from n`,
				done+1, min(done+20_000, rows)))
		}
		for node := 1; node <= len(dirs); node++ {
			if size < 20<<20 { // too little for a checkpoint of a running node
				reader := c.ClientWith(driver.Config{Level: driver.LevelLinearizable}, node)
				queryOf(c, reader, "select 1 from large limit 1") // waits until the node has all rows
				c.Node(node).Stop()
				c.Node(node).Start()
			}
			c.Eventually("checkpoint", func() bool { return databaseFileSize(c, dirs[node]) >= size/3 })
		}
		follower := c.Client(int(c.Follower().DB().ID()))
		// At the default level, each read of the writer would take a round trip, in which further entries of VACUUM pass.
		writer := c.ClientWith(driver.Config{Level: driver.LevelSession}, int(c.Leader().DB().ID()))
		queryOf(c, follower, "delete from large where a % 10")

		// Only VACUUM lowers the number of pages. A write is between two of its entries if the number has begun to fall
		// before it, and falls further after it.
		c.Network.Place(10*time.Millisecond, 100*time.Microsecond)
		pages := func() int64 { return queryOf(c, writer, "pragma page_count")[0][0].(int64) }
		queryOf(c, writer, "insert into other values(1)")
		seen := []int64{pages()}
		vacuumed := make(chan error, 1)
		go func() { vacuumed <- follower.Exec("VACUUM") }()
		for len(vacuumed) == 0 {
			queryOf(c, writer, "insert into other values(1)")
			seen = append(seen, pages())
		}
		if err := <-vacuumed; err != nil {
			c.Fatal(err)
		}
		begun, last := slices.IndexFunc(seen, func(n int64) bool { return n < seen[0] }), pages()
		if begun < 0 || begun+1 == len(seen) || seen[begun+1] <= last {
			c.Errorf("no write is between two entries: after each there are %v pages, and finally %d", seen, last)
		}

		for node, dir := range dirs {
			c.Eventually("smaller file", func() bool { return databaseFileSize(c, dir) <= size/6 })
			got := queryOf(c, c.Client(node), "select count(*), sum(rowid <> a) from large")
			if want := []any{rows / 10, int64(0)}; !slices.Equal(got[0], want) {
				c.Errorf("node %d has %v, want %v", node, got[0], want)
			}
		}
	})
}

// queryOf returns the rows of a statement that must succeed.
func queryOf(c *whole.Cluster, client *whole.Client, sql string) [][]any {
	c.Helper()
	rows, err := client.Query(sql)
	if err != nil {
		c.Fatal(err)
	}
	return rows
}

// databaseFileSize returns the size of the database file in a data directory.
func databaseFileSize(c *whole.Cluster, dir string) int64 {
	c.Helper()
	paths, err := filepath.Glob(filepath.Join(dir, "db", "*", "main.sqlite"))
	if err != nil || len(paths) != 1 {
		c.Fatalf("database files %v, %v", paths, err)
	}
	file, err := os.Stat(paths[0])
	if err != nil {
		c.Fatal(err)
	}
	return file.Size()
}

// VACUUM is a statement of its own, as in SQLite.
func TestVacuumIsAlone(t *testing.T) {
	dir := t.TempDir()
	n := openNode(t, dir)
	conn := open(t, n, dir)
	mustRun(t, conn, "create table t(a)")
	for _, sql := range []string{"vacuum", "VACUUM main;", "/* all */ vacuum \"main\" -- rows", "insert into t values(1); vacuum; insert into t values(2)"} {
		if _, err := run(t, conn, driver.Request{SQL: sql}); err != nil {
			t.Errorf("%s: %v", sql, err)
		}
	}
	const within = "cannot VACUUM from within a transaction"
	for sql, want := range map[string]string{
		"vacuum other": "unknown database", "vacuum main t": "syntax error", "vacuum into 'x'": "vacuum into is not supported", "vacuum main into ?": "`rsqld backup`",
		"insert into t values(3); vacuum": within, "vacuum; insert into t values(3)": within,
		"create table u(a); vacuum": within,
	} {
		expectError(t, conn, driver.Request{SQL: sql, Atomic: true}, want)
	}
	mustRun(t, conn, "begin")
	expectError(t, conn, driver.Request{SQL: "vacuum"}, within)
	mustRun(t, conn, "insert into t values(3); commit")
	expect(t, conn, driver.Request{SQL: "select count(*) from t"}, "[[3]]")
}
