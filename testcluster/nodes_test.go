package testcluster_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/testcluster/whole"
)

// simulate runs a test in parallel with others, on a cluster of package whole.
func simulate(t *testing.T, o whole.Options, test func(*testing.T, *whole.Cluster)) {
	t.Helper()
	t.Parallel()
	whole.Start(t, o, func(c *whole.Cluster) { test(c.T, c) })
}

// shortLog returns the options of a cluster whose nodes keep short logs.
func shortLog(nodes int) whole.Options {
	return whole.Options{Nodes: nodes, Configure: func(_ int, config *db.Config) {
		config.LogSegmentBytes, config.LogKeepBytes, config.LogMaxBytes = 256<<10, 256<<10, shortLogBytes
	}}
}

const shortLogBytes = 4 << 20

// without returns all nodes except the given ones.
func without(c *whole.Cluster, nodes ...*whole.Node) []*whole.Node {
	return slices.DeleteFunc(c.Nodes(), func(n *whole.Node) bool { return slices.Contains(nodes, n) })
}

// leaderAmong waits until one of some nodes is the leader.
func leaderAmong(c *whole.Cluster, nodes ...*whole.Node) (leader *whole.Node) {
	c.Helper()
	c.Until("another leader", func() error {
		if leader = c.Leader(); !slices.Contains(nodes, leader) {
			return fmt.Errorf("%v leads", leader)
		}
		return nil
	})
	return leader
}

func status(n *whole.Node) raft.Status { return n.DB().Status().Raft }

// connectorAt returns a Connector whose sessions begin at a node.
func connectorAt(c *whole.Cluster, n *whole.Node) *driver.Connector {
	return c.Connector(driver.Config{Addresses: []string{n.Address()}})
}

// sessionAt opens a session at a node until the end of the test.
func sessionAt(c *whole.Cluster, n *whole.Node) *driver.Conn {
	c.Helper()
	conn, err := connectorAt(c, n).Open(c.Context())
	if err != nil {
		c.Fatal(err)
	}
	c.Cleanup(func() {
		if err := conn.Close(); err != nil {
			c.Error(err)
		}
	})
	return conn
}

// has compares the result of a local read with one value.
func has(n *whole.Node, sql, value string) error {
	rows, err := n.Query(driver.LevelLocal, sql)
	if err == nil && fmt.Sprint(rows) != "[["+value+"]]" {
		err = fmt.Errorf("%v returns %v, want %s", n, rows, value)
	}
	return err
}

// awaitValue waits until a local read returns one value at each of some nodes.
func awaitValue(c *whole.Cluster, sql, value string, nodes ...*whole.Node) {
	c.Helper()
	for _, n := range nodes {
		c.Until(sql, func() error { return has(n, sql, value) })
	}
}

// sameContent waits until all nodes have the leader's rows in the table t.
func sameContent(c *whole.Cluster) {
	c.Helper()
	const sql = "select count(*) || ' ' || sum(length(b)) || ' ' || max(id) from t"
	rows, err := c.Leader().Query(driver.LevelStrong, sql)
	if err != nil {
		c.Fatal(err)
	}
	awaitValue(c, sql, fmt.Sprint(rows[0][0]), c.Nodes()...)
}

// fill repeats a write until the logs of all running nodes begin after an index.
func fill(c *whole.Cluster, upTo raft.Index, sql string) {
	c.Helper()
	for slices.ContainsFunc(c.Nodes(), func(n *whole.Node) bool { return n.Up() && status(n).First <= upTo }) {
		c.Leader().Exec(sql)
	}
}

// awaitVoter waits until a new node is a voter and has applied all entries.
func awaitVoter(c *whole.Cluster, n *whole.Node) {
	c.Helper()
	c.Until("a new voter with all entries", func() error {
		leader, own := status(c.Leader()), status(n)
		if !leader.Configuration.Voter(n.DB().ID()) || own.Applied < leader.Commit {
			return fmt.Errorf("%v has applied %d of %d in %v", n, own.Applied, leader.Commit, leader.Configuration)
		}
		return nil
	})
}

// health returns an error if a node is not ready.
func health(n *whole.Node) error {
	_, err := n.Control("health")
	return err
}

// transfer asks a node to transfer the leadership to another one.
func transfer(through, to *whole.Node) error {
	_, err := through.Control("transfer", fmt.Sprint(uint64(to.DB().ID())))
	return err
}
