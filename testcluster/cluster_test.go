package testcluster_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/testcluster/internal/harness"
)

// TestPartition proves that two nodes of five that are disconnected from the others, including the leader, refuse
// writes with ErrNoQuorum and answer local reads, while the other three elect a leader and commit writes. After the
// partition heals, all five nodes have the same content, without the uncommitted writes of the minority.
func TestPartition(t *testing.T) {
	c := harness.StartCluster(t, 5)
	ctx := harness.Timeout(t, 2*harness.Patience)
	old := harness.AwaitLeader(t, ctx, c)
	harness.MustAsk(t, ctx, c, old, "create table t(x integer primary key)")
	harness.MustAsk(t, ctx, c, old, "insert into t values(1)")
	minority := []int{old, old%5 + 1}
	majority := harness.Without(c, minority...)
	for i := 1; i <= 5; i++ {
		harness.Eventually(t, fmt.Sprintf("node %d to have the first row", i), func(ctx context.Context) error {
			return harness.Want(ctx, c, i, "select group_concat(x) from t", "1")
		})
	}
	// A write during the partition reaches the log of the old leader, but no majority.
	harness.Must(t, c.Partition(minority, majority))
	// The driver would repeat a single statement through the majority.
	if _, err := harness.Ask(ctx, c, old, driver.LevelSession, "insert into t values(1000); select 1"); !errors.Is(err, driver.ErrOutcomeUnknown) && !errors.Is(err, driver.ErrNoQuorum) {
		t.Errorf("a write on the disconnected leader returns %v", err)
	}
	leader := harness.AwaitLeader(t, ctx, c, majority...)
	harness.MustAsk(t, ctx, c, leader, "insert into t values(2)")
	for _, i := range minority {
		begun := time.Now()
		if _, err := harness.Ask(ctx, c, i, driver.LevelSession, "insert into t values(2000)"); !errors.Is(err, driver.ErrNoQuorum) {
			t.Errorf("a write on node %d of the minority returns %v, want no quorum", i, err)
		}
		t.Logf("node %d refused a write after %v", i, time.Since(begun))
		if err := harness.Want(ctx, c, i, "select group_concat(x) from t", "1"); err != nil {
			t.Errorf("a local read on node %d of the minority: %v", i, err)
		}
	}
	c.Heal()
	harness.MustAsk(t, ctx, c, leader, "insert into t values(3)")
	for i := 1; i <= 5; i++ {
		harness.Eventually(t, fmt.Sprintf("node %d to have the writes of the majority", i), func(ctx context.Context) error {
			return harness.Want(ctx, c, i, "select group_concat(x) from (select x from t order by x)", "1,2,3")
		})
	}
}

// TestKillAndRestart proves that a cluster in one process continues without a killed node, and that the node catches up
// after its restart.
func TestKillAndRestart(t *testing.T) {
	c := harness.StartCluster(t, 3)
	ctx := harness.Timeout(t, harness.Patience)
	old := harness.AwaitLeader(t, ctx, c)
	harness.MustAsk(t, ctx, c, old, "create table t(x)")
	harness.Must(t, c.Kill(old))
	leader := harness.AwaitLeader(t, ctx, c)
	harness.MustAsk(t, ctx, c, leader, "insert into t values(1)")
	harness.Must(t, c.Restart(ctx, old))
	harness.Eventually(t, "the restarted node to catch up", func(ctx context.Context) error {
		return harness.Want(ctx, c, old, "select count(*) from t", "1")
	})
}

// TestWriteAcrossFailover proves that a write through a follower that arrives when the leader has just failed waits for
// the election and is executed by the next leader.
func TestWriteAcrossFailover(t *testing.T) {
	c := harness.StartCluster(t, 3)
	ctx := harness.Timeout(t, harness.Patience)
	old := harness.AwaitLeader(t, ctx, c)
	harness.MustAsk(t, ctx, c, old, "create table t(x)")
	for round := range 3 {
		follower := old%3 + 1
		harness.Must(t, c.Kill(old))
		if _, err := harness.Ask(ctx, c, follower, driver.LevelSession, "insert into t values(?)", round); err != nil {
			t.Errorf("round %d: a write through node %d after node %d failed: %v", round, follower, old, err)
		}
		harness.Must(t, c.Restart(ctx, old))
		harness.Eventually(t, "the restarted node to catch up", func(ctx context.Context) error {
			return harness.Want(ctx, c, old, "select count(*) from t", fmt.Sprint(round+1))
		})
		old = harness.AwaitLeader(t, ctx, c)
	}
}
