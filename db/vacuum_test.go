package db_test

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/testcluster/whole"
)

var vacuumBytes = flag.Int("vacuum.bytes", 24<<20, "the size of the database in TestVacuum")

// fileSize returns the size of the database file of a node.
func (c *cluster) fileSize(i int) int64 {
	c.Helper()
	paths, err := filepath.Glob(filepath.Join(c.dir(i), "db", "*", "main.sqlite"))
	if err != nil || len(paths) != 1 {
		c.Fatalf("database files %v, %v", paths, err)
	}
	file, err := os.Stat(paths[0])
	if err != nil {
		c.Fatal(err)
	}
	return file.Size()
}

// VACUUM makes the file of every node smaller, while other clients write. The rows keep their rowids.
func TestVacuum(t *testing.T) {
	t.Parallel()
	withCluster(t, whole.Options{RealTime: true}, func(t *testing.T, c *cluster) {
		follower := c.open((c.leader() + 1) % 3)
		mustRun(t, follower, "create table t(a, b); create table u(a)")
		rows := *vacuumBytes / 1000
		for done := 0; done < rows; done += 20_000 {
			mustRun(t, follower, fmt.Sprintf(`insert into t with recursive n(i) as (select %d union all select i + 1 from n where i < %d)
			select i, zeroblob(950) from n`, done+1, min(done+20_000, rows)))
		}
		for i := range c.nodes {
			c.Until("a checkpoint", func() error {
				if size := c.fileSize(i); size < int64(*vacuumBytes)/3 {
					return fmt.Errorf("node %d has a file of %d bytes", i+1, size)
				}
				return nil
			})
		}
		mustRun(t, follower, "delete from t where a % 10")
		began := time.Now()
		vacuumed := make(chan time.Duration)
		go func() {
			mustRun(t, follower, "VACUUM")
			vacuumed <- time.Since(began)
		}()
		writer, writes, slowest := c.open(c.leader()), 0, time.Duration(0)
		for took := time.Duration(0); took == 0; {
			one := time.Now()
			mustRun(t, writer, "insert into u values(1)")
			writes, slowest = writes+1, max(slowest, time.Since(one))
			select {
			case took = <-vacuumed:
				t.Logf("VACUUM took %v, and the slowest of %d other writes %v", took, writes, slowest)
			default:
			}
		}
		for i := range c.nodes {
			c.Until("the file to become smaller", func() error {
				if size := c.fileSize(i); size > int64(*vacuumBytes)/6 {
					return fmt.Errorf("node %d has a file of %d bytes", i+1, size)
				}
				return nil
			})
			t.Logf("%v after its beginning, the file of node %d has %d bytes", time.Since(began), i+1, c.fileSize(i))
			expect(t, c.open(i), driver.Request{SQL: "select count(*), sum(rowid <> a) from t"}, fmt.Sprintf("[[%d 0]]", rows/10))
		}
	})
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
