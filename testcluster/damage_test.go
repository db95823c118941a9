package testcluster_test

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/testcluster/internal/harness"
	"github.com/rsqld/rsqld/testcluster/whole"
)

// rot flips a bit of a stopped node's log in the record that contains text.
func rot(t *testing.T, n *whole.Node, text string) {
	t.Helper()
	segments, err := filepath.Glob(filepath.Join(n.Dir(), "wal", "*.wal"))
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range segments {
		content, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		if at := bytes.Index(content, []byte(text)); at >= 0 {
			content[at] ^= 1
			harness.Must(t, os.WriteFile(name, content, 0o600))
			return
		}
	}
	t.Fatalf("%q does not occur in %q", text, segments)
}

// TestDamagedLog proves that a node with a damaged log restarts with all acknowledged writes. Damaged entries that its
// database has not applied are sent by the other nodes.
func TestDamagedLog(t *testing.T) {
	t.Parallel()
	for _, behind := range []bool{false, true} {
		t.Run(fmt.Sprintf("database behind is %v", behind), func(t *testing.T) {
			simulate(t, whole.Options{}, func(t *testing.T, c *whole.Cluster) { testDamagedLog(t, c, behind) })
		})
	}
}

func testDamagedLog(t *testing.T, c *whole.Cluster, behind bool) {
	const count = "select count(*) from t"
	leader, n := c.Leader(), c.Follower()
	leader.Exec("create table t(x integer primary key, y text)")
	insert := func(first, last int) {
		for i := first; i <= last; i++ {
			leader.Exec(fmt.Sprintf("insert into t values(%d, 'row %d')", i, i))
		}
	}
	insert(100, 110)
	awaitValue(c, count, "11", n)
	n.Stop()
	saved := n.Image()
	n.Start()
	insert(111, 140)
	awaitValue(c, count, "41", n)
	n.Stop()
	if behind {
		db := filepath.Join(n.Dir(), "db")
		harness.Must(t, os.RemoveAll(db))
		harness.Must(t, os.CopyFS(db, os.DirFS(filepath.Join(saved, "db"))))
	}
	rot(t, n, "row 125")
	n.Start()
	awaitValue(c, count, "41", n)
	if status(n).First == 1 {
		t.Error("the log begins at index 1: it was not repaired")
	}
	// The node has all entries durably again, so that it can form a majority while another node is stopped.
	without(c, leader, n)[0].Stop()
	c.Until("a write with the repaired node", func() error {
		_, err := n.Query(driver.LevelSession, "insert or replace into t values(141, 'row 141')")
		return err
	})
	awaitValue(c, count, "42", n, leader)
}
