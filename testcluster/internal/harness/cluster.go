package harness

import (
	"context"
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

// Health returns an error if a node is not ready.
func Health(ctx context.Context, c *testcluster.Cluster, node int) error {
	return Manage(ctx, NodeConfig(c, node), "health")
}

// StartCluster starts a cluster in this process.
func StartCluster(t *testing.T, nodes int) *testcluster.Cluster {
	t.Helper()
	return StartWith(t, Patience, testcluster.Config{Nodes: nodes}, t.Output())
}

// StartWith is startCluster with a time limit, a configuration and a writer for the logs.
func StartWith(t *testing.T, patience time.Duration, config testcluster.Config, logs io.Writer) *testcluster.Cluster {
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

// AwaitLeader waits until one of the given nodes, by default any node, is the leader, and returns its number.
func AwaitLeader(t *testing.T, ctx context.Context, c *testcluster.Cluster, among ...int) int {
	t.Helper()
	leader, err := c.Leader(ctx, among...)
	Must(t, err)
	return leader
}

// DataDir returns the data directory of a node.
func DataDir(c *testcluster.Cluster, node int) string {
	return filepath.Join(filepath.Dir(filepath.Dir(c.Credential())), fmt.Sprintf("n%d", node))
}

// ConfigOf returns the configuration of clients for all nodes of a cluster in this process.
func ConfigOf(c *testcluster.Cluster) driver.Config {
	config := driver.Config{Credential: c.Credential()}
	for i := range c.Size() {
		config.Addresses = append(config.Addresses, c.Address(i+1))
	}
	return config
}

// NodeConfig returns the configuration of clients for one node.
func NodeConfig(c *testcluster.Cluster, node int) driver.Config {
	return driver.Config{Addresses: []string{c.Address(node)}, Credential: c.Credential()}
}

// Without returns the numbers of all nodes except the given ones.
func Without(c *testcluster.Cluster, nodes ...int) (others []int) {
	for i := 1; i <= c.Size(); i++ {
		if !slices.Contains(nodes, i) {
			others = append(others, i)
		}
	}
	return others
}

// Ask executes a statement on a node.
func Ask(ctx context.Context, c *testcluster.Cluster, node int, level driver.Level, sql string, args ...any) ([][]any, error) {
	config := NodeConfig(c, node)
	config.NoDiscovery = true
	return QueryAt(ctx, config, level, sql, args...)
}

func MustAsk(t *testing.T, ctx context.Context, c *testcluster.Cluster, node int, sql string) {
	t.Helper()
	if _, err := Ask(ctx, c, node, driver.LevelSession, sql); err != nil {
		t.Fatalf("%s on node %d: %v", sql, node, err)
	}
}

// Want compares the result of a local read with one value.
func Want(ctx context.Context, c *testcluster.Cluster, node int, sql, value string) error {
	rows, err := Ask(ctx, c, node, driver.LevelLocal, sql)
	if err != nil {
		return err
	}
	if fmt.Sprint(rows) != fmt.Sprintf("[[%s]]", value) {
		return fmt.Errorf("node %d returns %v, want %s", node, rows, value)
	}
	return nil
}
