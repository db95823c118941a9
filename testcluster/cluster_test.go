package testcluster_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/testcluster"
)

// startCluster starts a cluster in this process.
func startCluster(t *testing.T, nodes int) *testcluster.Cluster {
	t.Helper()
	return startWith(t, patience, testcluster.Config{Nodes: nodes}, t.Output())
}

// startWith is startCluster with a time limit, a configuration and a writer for the logs.
func startWith(t *testing.T, patience time.Duration, config testcluster.Config, logs io.Writer) *testcluster.Cluster {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	config.Dir, config.Seed, config.Logger = t.TempDir(), 1, slog.New(slog.NewTextHandler(logs, nil))
	c, err := testcluster.Start(ctx, config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := c.Close(); err != nil {
			t.Error(err)
		}
	})
	return c
}

// awaitLeader waits until one of the given nodes, by default any node, is the leader, and returns its number.
func awaitLeader(t *testing.T, ctx context.Context, c *testcluster.Cluster, among ...int) int {
	t.Helper()
	leader, err := c.Leader(ctx, among...)
	must(t, err)
	return leader
}

// dataDir returns the data directory of a node.
func dataDir(c *testcluster.Cluster, node int) string {
	return filepath.Join(filepath.Dir(filepath.Dir(c.Credential())), fmt.Sprintf("n%d", node))
}

// configOf returns the configuration of clients for all nodes of a cluster in this process.
func configOf(c *testcluster.Cluster) driver.Config {
	config := driver.Config{Credential: c.Credential()}
	for i := range c.Size() {
		config.Addresses = append(config.Addresses, c.Address(i+1))
	}
	return config
}

// nodeConfig returns the configuration of clients for one node.
func nodeConfig(c *testcluster.Cluster, node int) driver.Config {
	return driver.Config{Addresses: []string{c.Address(node)}, Credential: c.Credential()}
}

// without returns the numbers of all nodes except the given ones.
func without(c *testcluster.Cluster, nodes ...int) (others []int) {
	for i := 1; i <= c.Size(); i++ {
		if !slices.Contains(nodes, i) {
			others = append(others, i)
		}
	}
	return others
}

// ask executes a statement on a node.
func ask(ctx context.Context, c *testcluster.Cluster, node int, level driver.Level, sql string, args ...any) ([][]any, error) {
	return queryAt(ctx, nodeConfig(c, node), level, sql, args...)
}

// TestPartition proves that two nodes of five that are disconnected from the others, including the leader, refuse
// writes with ErrNoQuorum and answer local reads, while the other three elect a leader and commit writes. After the
// partition heals, all five nodes have the same content, without the uncommitted writes of the minority.
func TestPartition(t *testing.T) {
	c := startCluster(t, 5)
	ctx := timeout(t, 2*patience)
	old := awaitLeader(t, ctx, c)
	mustAsk(t, ctx, c, old, "create table t(x integer primary key)")
	mustAsk(t, ctx, c, old, "insert into t values(1)")
	minority := []int{old, old%5 + 1}
	majority := without(c, minority...)
	for i := 1; i <= 5; i++ {
		eventually(t, fmt.Sprintf("node %d to have the first row", i), func(ctx context.Context) error {
			return want(ctx, c, i, "select group_concat(x) from t", "1")
		})
	}
	// A write during the partition reaches the log of the old leader, but no majority.
	must(t, c.Partition(minority, majority))
	// The driver would repeat a single statement through the majority.
	if _, err := ask(ctx, c, old, driver.LevelSession, "insert into t values(1000); select 1"); !errors.Is(err, driver.ErrOutcomeUnknown) && !errors.Is(err, driver.ErrNoQuorum) {
		t.Errorf("a write on the disconnected leader returns %v", err)
	}
	leader := awaitLeader(t, ctx, c, majority...)
	mustAsk(t, ctx, c, leader, "insert into t values(2)")
	for _, i := range minority {
		begun := time.Now()
		if _, err := ask(ctx, c, i, driver.LevelSession, "insert into t values(2000)"); !errors.Is(err, driver.ErrNoQuorum) {
			t.Errorf("a write on node %d of the minority returns %v, want no quorum", i, err)
		}
		t.Logf("node %d refused a write after %v", i, time.Since(begun))
		if err := want(ctx, c, i, "select group_concat(x) from t", "1"); err != nil {
			t.Errorf("a local read on node %d of the minority: %v", i, err)
		}
	}
	c.Heal()
	mustAsk(t, ctx, c, leader, "insert into t values(3)")
	for i := 1; i <= 5; i++ {
		eventually(t, fmt.Sprintf("node %d to have the writes of the majority", i), func(ctx context.Context) error {
			return want(ctx, c, i, "select group_concat(x) from (select x from t order by x)", "1,2,3")
		})
	}
}

func mustAsk(t *testing.T, ctx context.Context, c *testcluster.Cluster, node int, sql string) {
	t.Helper()
	if _, err := ask(ctx, c, node, driver.LevelSession, sql); err != nil {
		t.Fatalf("%s on node %d: %v", sql, node, err)
	}
}

// want compares the result of a local read with one value.
func want(ctx context.Context, c *testcluster.Cluster, node int, sql, value string) error {
	rows, err := ask(ctx, c, node, driver.LevelLocal, sql)
	if err != nil {
		return err
	}
	if fmt.Sprint(rows) != fmt.Sprintf("[[%s]]", value) {
		return fmt.Errorf("node %d returns %v, want %s", node, rows, value)
	}
	return nil
}

// TestKillAndRestart proves that a cluster in one process continues without a killed node, and that the node catches up
// after its restart.
func TestKillAndRestart(t *testing.T) {
	c := startCluster(t, 3)
	ctx := timeout(t, patience)
	old := awaitLeader(t, ctx, c)
	mustAsk(t, ctx, c, old, "create table t(x)")
	must(t, c.Kill(old))
	leader := awaitLeader(t, ctx, c)
	mustAsk(t, ctx, c, leader, "insert into t values(1)")
	must(t, c.Restart(ctx, old))
	eventually(t, "the restarted node to catch up", func(ctx context.Context) error {
		return want(ctx, c, old, "select count(*) from t", "1")
	})
}

// TestWriteAcrossFailover proves that a write through a follower that arrives when the leader has just failed waits for
// the election and is executed by the next leader.
func TestWriteAcrossFailover(t *testing.T) {
	c := startCluster(t, 3)
	ctx := timeout(t, patience)
	old := awaitLeader(t, ctx, c)
	mustAsk(t, ctx, c, old, "create table t(x)")
	for round := range 3 {
		follower := old%3 + 1
		must(t, c.Kill(old))
		if _, err := ask(ctx, c, follower, driver.LevelSession, "insert into t values(?)", round); err != nil {
			t.Errorf("round %d: a write through node %d after node %d failed: %v", round, follower, old, err)
		}
		must(t, c.Restart(ctx, old))
		eventually(t, "the restarted node to catch up", func(ctx context.Context) error {
			return want(ctx, c, old, "select count(*) from t", fmt.Sprint(round+1))
		})
		old = awaitLeader(t, ctx, c)
	}
}
