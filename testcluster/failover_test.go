package testcluster_test

import (
	"errors"
	"fmt"
	"testing"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/testcluster/whole"
)

// TestPartition proves that two nodes of five that are disconnected from the others, including the leader, refuse
// writes with ErrNoQuorum and answer local reads, while the other three elect a leader and commit writes. After the
// partition heals, all five nodes have the same content, without the uncommitted writes of the minority.
func TestPartition(t *testing.T) {
	simulate(t, whole.Options{Nodes: 5}, func(t *testing.T, c *whole.Cluster) {
		const all = "select group_concat(x) from (select x from t order by x)"
		old := c.Leader()
		old.Exec("create table t(x integer primary key)")
		old.Exec("insert into t values(1)")
		minority := []*whole.Node{old, c.Follower()}
		awaitValue(c, all, "1", c.Nodes()...)
		// A write during the partition reaches the log of the old leader, but no majority.
		c.Network.Cut(whole.Apart(minority[0].Number(), minority[1].Number()), 0)
		// The driver would repeat a single statement through the majority.
		_, err := old.Query(driver.LevelSession, "insert into t values(1000); select 1")
		if !errors.Is(err, driver.ErrOutcomeUnknown) && !errors.Is(err, driver.ErrNoQuorum) {
			t.Errorf("a write on the disconnected leader returns %v", err)
		}
		leader := leaderAmong(c, without(c, minority...)...)
		leader.Exec("insert into t values(2)")
		for _, n := range minority {
			if _, err := n.Query(driver.LevelSession, "insert into t values(2000)"); !errors.Is(err, driver.ErrNoQuorum) {
				t.Errorf("a write on %v of the minority returns %v, want no quorum", n, err)
			}
			if err := has(n, all, "1"); err != nil {
				t.Errorf("a local read in the minority: %v", err)
			}
		}
		c.Network.Heal()
		leader.Exec("insert into t values(3)")
		awaitValue(c, all, "1,2,3", c.Nodes()...)
	})
}

// TestWriteAcrossFailover proves that a write through a follower that arrives when the leader has just failed waits for
// the election and is executed by the next leader.
func TestWriteAcrossFailover(t *testing.T) {
	simulate(t, whole.Options{}, func(t *testing.T, c *whole.Cluster) {
		c.Leader().Exec("create table t(x)")
		for round := range 3 {
			old, follower := c.Leader(), c.Follower()
			old.Kill()
			if _, err := follower.Query(driver.LevelSession, "insert into t values(?)", round); err != nil {
				t.Errorf("round %d: a write through %v after %v failed: %v", round, follower, old, err)
			}
			old.Start()
			awaitValue(c, "select count(*) from t", fmt.Sprint(round+1), old)
		}
	})
}
