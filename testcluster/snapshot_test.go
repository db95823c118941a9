package testcluster_test

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/testcluster/internal/harness"
	"github.com/rsqld/rsqld/testcluster/whole"
)

// A node that was stopped until the logs no longer contain its next entry gets a snapshot and then follows the log,
// also after another restart. A new node gets one too and becomes a voter. The logs of all nodes remain short.
func TestSnapshotHealsAnAbsence(t *testing.T) {
	simulate(t, shortLog(3), func(t *testing.T, c *whole.Cluster) {
		away := c.Follower()
		c.Leader().Exec("create table t(id integer primary key, b)")
		sameContent(c)
		before := status(away).Last.Index
		away.Kill()
		fill(c, before+1, harness.LargeRow)
		away.Start()
		sameContent(c)
		if first := status(away).First; first <= before+1 {
			t.Errorf("the log of the stopped node begins at %d: it got no snapshot", first)
		}
		away.Exec("insert into t(b) values('after')")
		sameContent(c)
		away.Kill()
		away.Start()
		sameContent(c)

		late := c.AddNode()
		late.Start()
		awaitVoter(c, late)
		if first := status(late).First; first <= before+1 {
			t.Errorf("the log of the new node begins at %d: it got no snapshot", first)
		}
		for _, n := range c.Nodes() {
			if size := logBytes(t, n); size > shortLogBytes {
				t.Errorf("the log of %v has %d bytes", n, size)
			}
		}
	})
}

func logBytes(t *testing.T, n *whole.Node) (size int64) {
	t.Helper()
	dir := filepath.Join(n.Dir(), "wal")
	entries, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, entry := range entries {
		file, err := entry.Info()
		if err != nil {
			continue // it was removed by a compaction
		}
		size += file.Size()
	}
	return size
}

// spoil overwrites the root page of a table in the database of a stopped node.
func spoil(t *testing.T, n *whole.Node, table string) {
	t.Helper()
	path := filepath.Join(n.Dir(), "db", "1", "main.sqlite")
	conn, err := sqlite.Open(path, sqlite.CheckpointOptions())
	if err != nil {
		t.Fatal(err)
	}
	stmt, err := conn.Internal("select rootpage from sqlite_schema where name = '" + table + "'")
	if err != nil {
		t.Fatal(err)
	}
	if found, err := stmt.Step(); err != nil || !found {
		t.Fatalf("%s does not exist: %v", table, err)
	}
	page := stmt.ColumnInt64(0)
	stmt.Release()
	if err := conn.Close(); err != nil {
		t.Fatal(err)
	}
	file, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	_, err = file.WriteAt(bytes.Repeat([]byte{0xa5}, 4096), (page-1)*4096)
	if err := errors.Join(err, file.Close()); err != nil {
		t.Fatal(err)
	}
}

// damageFollower damages the table t of a follower.
func damageFollower(c *whole.Cluster) (sick *whole.Node) {
	c.Helper()
	sick = c.Follower()
	c.Leader().Exec("create table t(id integer primary key, b)")
	c.Leader().Exec("insert into t(b) values('before')")
	sameContent(c)
	sick.Stop()
	spoil(c.T, sick, "t")
	sick.Start()
	return sick
}

// A node with a damaged database stops applying entries, gets a snapshot from another member, and continues. Writes are
// not affected, whether or not its log contains the damaged rows.
func TestDamagedDatabaseIsReplaced(t *testing.T) {
	simulate(t, shortLog(3), func(t *testing.T, c *whole.Cluster) {
		sick := damageFollower(c)
		for i := range 20 {
			c.Leader().Exec(fmt.Sprintf("insert into t(b) values('row %d')", i))
		}
		sameContent(c)
		if err := has(sick, "pragma integrity_check", "ok"); err != nil {
			t.Errorf("integrity check: %v", err)
		}
		c.Until("the node to be ready", func() error { return sick.DB().Status().Unfit })
	})
}

// A node that detects damage during a read is not ready, and gets a snapshot.
func TestDamageFoundByAReadIsReplaced(t *testing.T) {
	simulate(t, shortLog(3), func(t *testing.T, c *whole.Cluster) {
		sick := damageFollower(c)
		if rows, err := sick.Query(driver.LevelLocal, "select b from t"); err == nil {
			t.Fatalf("reading a damaged table returns %v", rows)
		}
		if err := sick.DB().Status().Unfit; err == nil || !strings.Contains(err.Error(), "damaged") {
			t.Errorf("the status of the damaged node is %v", err)
		}
		c.Until("the node to have a new database", func() error { return sick.DB().Status().Unfit })
		sameContent(c)
	})
}
