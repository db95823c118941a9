package testcluster_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/testcluster"
	"github.com/rsqld/rsqld/testcluster/internal/harness"
)

// TestLeaderClockAhead proves that a leader whose clock jumps ahead issues no stamp of that clock, loses the leadership
// and is not ready. Writes continue on another leader. The node can lead again after its clock is corrected.
func TestLeaderClockAhead(t *testing.T) {
	const jump = 1000 * time.Second
	c := harness.StartCluster(t, 3)
	ctx := harness.Timeout(t, harness.Patience)
	old := harness.AwaitLeader(t, ctx, c)
	harness.MustAsk(t, ctx, c, old, "create table t(x integer)")
	for i := 1; i <= 3; i++ {
		awaitClock(t, c, i, func(ahead time.Duration) bool { return ahead.Abs() < time.Second })
	}
	// This session is already open. The first stamp after the jump must be correct, and no write may fail.
	err := harness.WithConn(ctx, harness.NodeConfig(c, old), func(conn *driver.Conn) error {
		if err := c.SetClock(old, jump); err != nil {
			return err
		}
		for range 20 {
			if _, err := harness.Query(ctx, conn, driver.LevelSession, "insert into t values(unixepoch())"); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	rows, err := harness.Ask(ctx, c, old, driver.LevelStrong, "select max(x) from t")
	if err != nil {
		t.Fatal(err)
	}
	if newest := time.Unix(rows[0][0].(int64), 0); time.Until(newest) > jump/2 {
		t.Errorf("an entry has the time %v of a clock that is %v ahead", newest, jump)
	}
	next, err := c.Leader(ctx)
	if err != nil || next == old {
		t.Fatalf("node %d is the leader after the clock of node %d jumped: %v", next, old, err)
	}
	if err := harness.Health(ctx, c, old); err == nil || !strings.Contains(err.Error(), "correct its clock") {
		t.Errorf("health of the node with the wrong clock: %v", err)
	}
	// The leadership cannot be transferred to it while its clock is wrong.
	if err := transfer(ctx, c, next, old); err == nil {
		t.Error("the leadership was transferred to the node with the wrong clock")
	}
	if leader, err := c.Leader(ctx); err != nil || leader == old {
		t.Fatalf("node %d is the leader: %v", leader, err)
	}
	harness.Must(t, c.SetClock(old, 0))
	harness.Eventually(t, "the node to be fit again", func(ctx context.Context) error {
		leader, err := c.Leader(ctx)
		if err != nil || leader == old {
			return err
		}
		return errors.Join(harness.Health(ctx, c, old), transfer(ctx, c, leader, old))
	})
	harness.MustAsk(t, ctx, c, old, "insert into t values(unixepoch())")
}

// TestFollowerClockAhead proves that a follower whose clock is ahead is not ready and does not remain leader after
// other leaders fail, and that no entry has its time.
func TestFollowerClockAhead(t *testing.T) {
	c := harness.StartCluster(t, 5)
	ctx := harness.Timeout(t, harness.Patience)
	var ahead []int
	for range 2 {
		leader := harness.AwaitLeader(t, ctx, c)
		follower := leader%5 + 1
		for len(ahead) > 0 && follower == ahead[0] {
			follower = follower%5 + 1
		}
		ahead = append(ahead, follower)
		harness.Must(t, c.SetClock(follower, 10*time.Second))
		awaitClock(t, c, follower, func(by time.Duration) bool { return by > 9*time.Second })
		harness.Eventually(t, "the follower to be unfit", func(ctx context.Context) error {
			if c.Node(follower).Status().Raft.Fit {
				return errors.New("the follower is fit")
			}
			return nil
		})
		if err := harness.Health(ctx, c, follower); err == nil {
			t.Error("a follower with a wrong clock is ready")
		}
	}
	for range 2 {
		leader := harness.AwaitLeader(t, ctx, c, harness.Without(c, ahead...)...)
		harness.Must(t, c.Kill(leader))
	}
	// A node whose clock is ahead may become the leader briefly if only it has the complete log. It then transfers the
	// leadership.
	leader := harness.AwaitLeader(t, ctx, c, harness.Without(c, ahead...)...)
	harness.MustAsk(t, ctx, c, leader, "create table t as select unixepoch() as x")
	rows, err := harness.Ask(ctx, c, leader, driver.LevelLocal, "select x from t")
	if err != nil {
		t.Fatal(err)
	}
	if stamp := time.Unix(rows[0][0].(int64), 0); time.Until(stamp) > 5*time.Second {
		t.Errorf("an entry has the time %v of a clock that is ahead", stamp)
	}
}

// awaitClock waits until holds returns true for the difference that a node has determined for its clock.
func awaitClock(t *testing.T, c *testcluster.Cluster, node int, holds func(time.Duration) bool) {
	t.Helper()
	harness.Eventually(t, fmt.Sprintf("node %d to check its clock", node), func(context.Context) error {
		if by := c.Node(node).Status().ClockAhead; !holds(by) {
			return fmt.Errorf("its clock is ahead by %v", by)
		}
		return nil
	})
}

// transfer transfers the leadership to a node.
func transfer(ctx context.Context, c *testcluster.Cluster, through, to int) error {
	return harness.Manage(ctx, harness.NodeConfig(c, through), "transfer", fmt.Sprint(uint64(c.Node(to).ID())))
}

// TestClusterTime proves that after the clocks of all nodes were ten years ahead, the cluster's time can be set on all
// nodes with one command to any node, that no later leader restores the wrong time, and that an old session remains
// usable.
func TestClusterTime(t *testing.T) {
	c := harness.StartCluster(t, 3)
	ctx := harness.Timeout(t, harness.Patience)
	turn := func(ahead time.Duration) {
		for i := 1; i <= 3; i++ {
			harness.Must(t, c.SetClock(i, ahead))
		}
		for i := 1; i <= 3; i++ { // the nodes must receive each other's new clocks first
			awaitClock(t, c, i, func(by time.Duration) bool { return by.Abs() < time.Second })
		}
	}
	err := harness.WithConn(ctx, harness.NodeConfig(c, 1), func(conn *driver.Conn) error {
		year := func() string {
			t.Helper()
			rows, err := harness.Query(ctx, conn, driver.LevelSession, "insert into t values(strftime('%Y')) returning year")
			if err != nil {
				t.Fatal(err)
			}
			return fmt.Sprint(rows)
		}
		harness.MustAsk(t, ctx, c, 2, "create table t(year)")
		right := year()
		turn(10 * 365 * 24 * time.Hour)
		wrong := year()
		turn(0)
		if got := year(); got != wrong || got == right {
			t.Errorf("the years are %s, %s, %s", right, wrong, got)
		}
		leader, err := c.Leader(ctx)
		if err != nil {
			return err
		}
		if err := harness.Manage(ctx, harness.NodeConfig(c, leader%3+1), "settime"); err != nil {
			return err
		}
		for range 3 {
			if got := year(); got != right {
				t.Errorf("after the time was set, with leader %d, the year is %s, want %s", leader, got, right)
			}
			next := leader%3 + 1
			if err := transfer(ctx, c, leader, next); err != nil {
				return err
			}
			leader = next
		}
		return nil
	})
	if err != nil {
		t.Error(err)
	}
}
