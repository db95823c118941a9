package testcluster_test

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/testcluster"
	"github.com/rsqld/rsqld/testcluster/internal/harness"
)

// rot flips a bit of a stopped node's log in the record that contains text.
func rot(t *testing.T, c *testcluster.Cluster, node int, text string) {
	t.Helper()
	segments, err := filepath.Glob(filepath.Join(harness.DataDir(c, node), "wal", "*.wal"))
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
		t.Run(fmt.Sprintf("database behind is %v", behind), func(t *testing.T) { testDamagedLog(t, behind) })
	}
}

func testDamagedLog(t *testing.T, behind bool) {
	c := harness.StartCluster(t, 3)
	ctx := harness.Timeout(t, 3*harness.Patience)
	leader := harness.AwaitLeader(t, ctx, c)
	node := leader%3 + 1
	other := 6 - leader - node
	harness.MustAsk(t, ctx, c, leader, "create table t(x integer primary key, y text)")
	insert := func(first, last int) {
		for i := first; i <= last; i++ {
			harness.MustAsk(t, ctx, c, leader, fmt.Sprintf("insert into t values(%d, 'row %d')", i, i))
		}
	}
	has := func(node int, rows string) {
		harness.Eventually(t, fmt.Sprintf("node %d to have all rows", node), func(ctx context.Context) error {
			return harness.Want(ctx, c, node, "select count(*) from t", rows)
		})
	}
	insert(100, 110)
	has(node, "11")
	harness.Must(t, c.Stop(ctx, node))
	db, saved := filepath.Join(harness.DataDir(c, node), "db"), filepath.Join(t.TempDir(), "db")
	harness.Must(t, os.CopyFS(saved, os.DirFS(db)))
	harness.Must(t, c.Restart(ctx, node))
	insert(111, 140)
	has(node, "41")
	harness.Must(t, c.Stop(ctx, node))
	if behind {
		harness.Must(t, os.RemoveAll(db))
		harness.Must(t, os.CopyFS(db, os.DirFS(saved)))
	}
	rot(t, c, node, "row 125")
	harness.Must(t, c.Restart(ctx, node))
	has(node, "41")
	if first := c.Node(node).Status().Raft.First; first == 1 {
		t.Error("the log begins at index 1: it was not repaired")
	}
	// The node has all entries durably again, so that it can form a majority while another node is stopped.
	harness.Must(t, c.Stop(ctx, other))
	harness.Eventually(t, "a write with the repaired node", func(ctx context.Context) error {
		_, err := harness.Ask(ctx, c, node, driver.LevelSession, "insert or replace into t values(141, 'row 141')")
		return err
	})
	has(node, "42")
	has(leader, "42")
}
