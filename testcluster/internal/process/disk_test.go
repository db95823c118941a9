package process

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/testcluster"
	"github.com/rsqld/rsqld/testcluster/internal/harness"
)

// checkAll waits until all nodes have applied all entries, and proves that no write is lost or repeated on any of them.
func checkAll(t *testing.T, c *testcluster.Cluster, w *writers) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), harness.Patience)
	defer cancel()
	leader := harness.AwaitLeader(t, ctx, c)
	harness.MustAsk(t, ctx, c, leader, "create table settled(x)")
	for i := 1; i <= c.Size(); i++ {
		harness.Eventually(t, fmt.Sprintf("node %d to have applied all", i), func(ctx context.Context) error {
			return harness.Want(ctx, c, i, "select count(*) from sqlite_schema where name = 'settled'", "1")
		})
		w.checkAt(fmt.Sprintf("node %d", i), harness.NodeConfig(c, i))
	}
	verifiedAt(t, harness.ConfigOf(c), c.Size())
}

// TestDrillStalledDisk proves that a leader with a stalled disk loses the leadership to another voter, that writes
// continue, and that the node catches up after its disk resumes.
func TestDrillStalledDisk(t *testing.T) {
	long(t)
	c := harness.StartCluster(t, 3)
	ctx := harness.Timeout(t, 2*harness.Patience)
	w := startDrillWriters(t, 4, harness.ConfigOf(c))
	w.awaitAcks(100)
	old := harness.AwaitLeader(t, ctx, c)
	begun := time.Now()
	c.Disk(old).Stall()
	next := harness.AwaitLeader(t, ctx, c, harness.Without(c, old)...)
	moved := time.Since(begun)
	w.awaitAcks(100)
	if limit := 3 * time.Second; soaking && moved > limit {
		t.Errorf("leadership moved after %v, later than %v", moved, limit)
	}
	report("stalled_disk moved=%v from=%d to=%d writes_went_on=true", moved.Round(time.Millisecond), old, next)
	if _, err := harness.Ask(ctx, c, old, driver.LevelLocal, "select count(*) from written"); err != nil {
		t.Errorf("the node with the stalled disk does not answer local reads: %v", err)
	}
	c.Disk(old).Resume()
	w.awaitAcks(100)
	w.finish()
	checkAll(t, c, w)
}

// row is an insert that fills the log quickly, because its argument is in the entry. SQL functions would not, because
// an entry contains only their text.
const row = "insert into big values(?)"

var padding = make([]byte, 50_000)

// awaitSpare waits until a node's log has a spare segment. If the disk is full before that, the node cannot refuse new
// writes in time.
func awaitSpare(t *testing.T, c *testcluster.Cluster, node int) {
	t.Helper()
	harness.Eventually(t, fmt.Sprintf("node %d to have a spare segment", node), func(context.Context) error {
		_, err := os.Stat(filepath.Join(harness.DataDir(c, node), "wal", "spare"))
		return err
	})
}

// TestDrillFullDisk proves that a leader with a full disk loses no writes that another leader can execute. It transfers
// the leadership, is not ready, continues to answer and to follow, and is ready again when the disk has space.
func TestDrillFullDisk(t *testing.T) {
	long(t)
	c := harness.StartCluster(t, 3)
	ctx := harness.Timeout(t, 2*harness.Patience)
	w := startDrillWriters(t, 4, harness.ConfigOf(c))
	old := harness.AwaitLeader(t, ctx, c)
	harness.MustAsk(t, ctx, c, old, "create table big(x)")
	w.awaitAcks(50)
	awaitSpare(t, c, old)
	c.Disk(old).Fill(true)
	refused := 0
	err := harness.WithConn(ctx, harness.NodeConfig(c, old), func(conn *driver.Conn) error {
		for c.Node(old).Status().Raft.Role == raft.Leader && ctx.Err() == nil {
			if _, err := harness.Query(ctx, conn, driver.LevelSession, row, padding); err != nil {
				t.Errorf("a write although another node can lead: %v", err)
				refused++
			}
		}
		return ctx.Err()
	})
	if err != nil {
		t.Fatal(err)
	}
	if err := harness.Health(ctx, c, old); err == nil || !strings.Contains(err.Error(), "no space for the log") {
		t.Errorf("health of the node with the full disk: %v", err)
	}
	for range 10 {
		if err := harness.Execute(ctx, harness.ConfigOf(c), row, padding); err != nil {
			t.Errorf("writing: %v", err)
		}
	}
	harness.Eventually(t, "the full node to follow while its log has space", func(ctx context.Context) error {
		rows, err := harness.Ask(ctx, c, old, driver.LevelLinearizable, "select count(*) from big")
		if err == nil && rows[0][0].(int64) < 10 {
			err = fmt.Errorf("the node has %v rows", rows)
		}
		return err
	})
	if leader, err := c.Leader(ctx); err != nil || leader == old {
		t.Errorf("node %d is the leader: %v", leader, err)
	}
	report("full_disk refused=%d handed_over=true keeps_answering=true", refused)
	c.Disk(old).Fill(false)
	harness.Eventually(t, "the node to be ready again", func(ctx context.Context) error { return harness.Health(ctx, c, old) })
	w.awaitAcks(50)
	w.finish()
	checkAll(t, c, w)
}

// TestOnlyNodeWithFullDisk proves that a single node with a full disk refuses writes with an error that contains the
// remedy, answers reads at every level, and accepts writes again when the disk has space.
func TestOnlyNodeWithFullDisk(t *testing.T) {
	t.Parallel()
	c := harness.StartCluster(t, 1)
	ctx := harness.Timeout(t, harness.Patience)
	harness.MustAsk(t, ctx, c, 1, "create table big(x)")
	awaitSpare(t, c, 1)
	c.Disk(1).Fill(true)
	err := harness.WithConn(ctx, harness.NodeConfig(c, 1), func(conn *driver.Conn) (err error) {
		for err == nil {
			_, err = harness.Query(ctx, conn, driver.LevelSession, row, padding)
		}
		return err
	})
	if !errors.Is(err, driver.ErrDiskFull) || !strings.Contains(err.Error(), "delete rows") {
		t.Errorf("writing to a full disk: %v", err)
	}
	if _, err := harness.Ask(ctx, c, 1, driver.LevelLinearizable, "select count(*) from big"); err != nil {
		t.Errorf("reading with a full disk: %v", err)
	}
	c.Disk(1).Fill(false)
	harness.Eventually(t, "the node to write again", func(ctx context.Context) error { return harness.Execute(ctx, harness.NodeConfig(c, 1), row, padding) })
}

// TestDrillBrokenDisk proves that a node stops with an error when a sync fails, and that the other nodes continue.
func TestDrillBrokenDisk(t *testing.T) {
	c := harness.StartCluster(t, 3)
	ctx := harness.Timeout(t, harness.Patience)
	w := startDrillWriters(t, 4, harness.ConfigOf(c))
	w.awaitAcks(100)
	old := harness.AwaitLeader(t, ctx, c)
	node := c.Node(old)
	c.Disk(old).Fail()
	select {
	case <-node.Done():
	case <-ctx.Done():
		t.Fatal("the node with the broken disk is still running")
	}
	if err := node.Err(); !errors.Is(err, testcluster.ErrBroken) {
		t.Errorf("the node ended with %v", err)
	}
	if err := c.Kill(old); err != nil {
		t.Errorf("closing the broken node: %v", err)
	}
	w.awaitAcks(100)
	w.finish()
	leader := harness.AwaitLeader(t, ctx, c)
	w.checkAt(fmt.Sprintf("node %d", leader), harness.NodeConfig(c, leader))
	report("broken_disk node_ended=true writes_went_on=true")
}
