//go:build unix

package testcluster_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/testcluster/internal/harness"
	"github.com/rsqld/rsqld/testcluster/whole"
)

// deleteFiles deletes the files of a running node that match a pattern.
func deleteFiles(t *testing.T, n *whole.Node, pattern string) {
	t.Helper()
	found, err := filepath.Glob(filepath.Join(n.Dir(), pattern))
	if len(found) == 0 {
		t.Fatalf("no file matches %s: %v", pattern, err)
	}
	for _, path := range found {
		harness.Must(t, os.RemoveAll(path))
	}
}

// Deleted files of databases return without any request, and have all rows after a restart.
func TestDeletedDatabaseFiles(t *testing.T) {
	t.Parallel()
	const shop = "db/databases/[0-9]*/[0-9]*"
	for _, loss := range []struct {
		pattern string
		nodes   int
		idle    time.Duration
	}{
		{"db/*/main.sqlite", 3, 0}, {"db", 3, 0}, {shop + "/*/main.sqlite", 3, 0}, {shop, 3, 45 * time.Second},
		{"db/*/main.sqlite-wal", 1, 0}, {shop + "/*/main.sqlite-wal", 1, 0}, {"db/current", 1, 0},
		{"db/databases/*/position", 1, 15 * time.Second},
	} {
		t.Run(loss.pattern, func(t *testing.T) {
			simulate(t, whole.Options{Nodes: loss.nodes}, func(t *testing.T, c *whole.Cluster) {
				n, names := c.Leader(), []string{"default", "shop"}
				harness.Must(t, c.Admin().Control("database", "create", "shop"))
				for _, name := range names {
					harness.Must(t, c.ClientWith(driver.Config{Database: name}).Exec("create table t as select 7 a"))
				}
				time.Sleep(time.Second + loss.idle)
				deleteFiles(t, n, loss.pattern)
				time.Sleep(3 * time.Second)
				c.Eventually("the return of the files", func() bool {
					found, _ := filepath.Glob(filepath.Join(n.Dir(), loss.pattern))
					_, err := n.Control("health")
					return len(found) > 0 && err == nil
				})
				n.Stop()
				n.Start()
				for _, name := range names {
					config := driver.Config{Database: name, Level: driver.LevelLocal, NoDiscovery: true}
					rows, err := c.ClientWith(config, n.Number()).Query("select a from t")
					if fmt.Sprint(rows) != "[[7]]" {
						t.Errorf("%s has %v, %v", name, rows, err)
					}
				}
			})
		})
	}
}

// An emptied write-ahead log never reaches its database. Another node or the Raft log supplies its rows.
func TestEmptiedWriteAheadLog(t *testing.T) {
	t.Parallel()
	const shop = "db/databases/*/*/*"
	for name, loss := range map[string]struct {
		database, dir string
		nodes         int
		restarts      bool
	}{
		"default": {"default", "db/*", 3, false}, "default before a stop": {"default", "db/*", 1, true},
		"named": {"shop", shop, 1, false}, "named before a stop": {"shop", shop, 1, true},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, whole.Options{Nodes: loss.nodes}, func(t *testing.T, c *whole.Cluster) {
				n := c.Leader()
				if loss.dir == shop {
					harness.Must(t, c.Admin().Control("database", "create", "shop"))
				}
				config := driver.Config{Database: loss.database, Level: driver.LevelLocal, NoDiscovery: true}
				client := c.ClientWith(config, n.Number())
				harness.Must(t, client.Exec("create table t as select printf('%.50000c', 'x') a"))
				harness.Must(t, client.Exec("insert into t values('y')"))
				logs, err := filepath.Glob(filepath.Join(n.Dir(), loss.dir, "main.sqlite-wal"))
				harness.Must(t, errors.Join(err, os.Truncate(logs[0], 0), os.Truncate(logs[0], 1<<20)))
				if loss.restarts {
					n.Stop()
					n.Start()
				}
				time.Sleep(10 * time.Second)
				rows, err := c.ClientWith(config, n.Number()).Query("select sum(length(a)) from t")
				if fmt.Sprint(rows) != "[[50001]]" {
					t.Errorf("got %v, %v", rows, err)
				}
			})
		})
	}
}

// A node without its log acknowledges nothing. The only voter keeps its open files, and any other node stops.
func TestDeletedLog(t *testing.T) {
	t.Parallel()
	for _, nodes := range []int{1, 2} {
		t.Run(fmt.Sprint(nodes), func(t *testing.T) {
			simulate(t, whole.Options{Nodes: nodes, Learners: nodes - 1}, func(t *testing.T, c *whole.Cluster) {
				n := c.Node(nodes)
				n.Exec("create table t(a)")
				log := filepath.Join(n.Dir(), "wal")
				harness.Must(t, os.Rename(log, log+".moved"))
				time.Sleep(3 * time.Second)
				err := n.DB().Err()
				if nodes == 1 {
					harness.Must(t, err)
					_, err = n.Query(driver.LevelSession, "insert into t values(1)")
				}
				if !strings.Contains(fmt.Sprint(err), "was deleted or moved") {
					t.Errorf("got %v", err)
				}
				harness.Must(t, os.Rename(log+".moved", log))
				n.Kill()
				n.Start()
				awaitValue(c, "select count(*) from t", "0", n)
			})
		})
	}
}

// A bad sector that a write meets stops only its database, also on a node that no other can repair.
func TestBadSectorOfOneDatabase(t *testing.T) {
	var isBad atomic.Bool
	configure := func(_ int, config *db.Config) {
		db.MachineOf(config).SQLFault = func(op sqlite.FaultOp, file string, _ int64, _ int) int {
			if isBad.Load() && op == sqlite.FaultRead && strings.Contains(file, "/databases/") {
				return 8458 // SQLITE_IOERR_CORRUPTFS, the result of EIO
			}
			return 0
		}
	}
	simulate(t, whole.Options{Nodes: 1, Configure: configure}, func(t *testing.T, c *whole.Cluster) {
		harness.Must(t, c.Admin().Control("database", "create", "shop"))
		shop := c.ClientWith(driver.Config{Database: "shop"})
		harness.Must(t, shop.Exec("create table t(a); create table u(a)"))
		time.Sleep(45 * time.Second) // its files are closed, so no cache has the pages of t
		harness.Must(t, shop.Exec("insert into u values(1)"))
		isBad.Store(true)
		if err := shop.Exec("insert into t values(1)"); err == nil {
			t.Error("the write succeeds")
		}
		c.Leader().Exec("create table t(a)")
		isBad.Store(false)
		c.Until("the repair", func() error { return shop.Exec("insert into u values(2)") })
	})
}
