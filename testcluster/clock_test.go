package testcluster_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/testcluster/internal/harness"
	"github.com/rsqld/rsqld/testcluster/whole"
)

// TestLeaderClockAhead proves that a leader whose clock jumps ahead issues no stamp of that clock, loses the leadership
// and is not ready. Writes continue on another leader. The node can lead again after its clock is corrected.
func TestLeaderClockAhead(t *testing.T) {
	simulate(t, whole.Options{}, func(t *testing.T, c *whole.Cluster) {
		const jump = 1000 * time.Second
		old := c.Leader()
		old.Exec("create table t(x integer)")
		awaitEqualClocks(c)
		// This session is already open. The first stamp after the jump must be correct, and no write may fail.
		conn := sessionAt(c, old)
		old.SetClock(jump)
		for range 20 {
			_, err := harness.Query(t.Context(), conn, driver.LevelSession, "insert into t values(unixepoch())")
			harness.Must(t, err)
		}
		rows, err := old.Query(driver.LevelStrong, "select max(x) from t")
		harness.Must(t, err)
		if newest := time.Unix(rows[0][0].(int64), 0); time.Until(newest) > jump/2 {
			t.Errorf("an entry has the time %v of a clock that is %v ahead", newest, jump)
		}
		next := c.Leader()
		if next == old {
			t.Fatalf("%v is the leader after its clock jumped", old)
		}
		if err := health(old); err == nil || !strings.Contains(err.Error(), "correct its clock") {
			t.Errorf("health of the node with the wrong clock: %v", err)
		}
		// The leadership cannot be transferred to it while its clock is wrong.
		if err := transfer(next, old); err == nil {
			t.Error("the leadership was transferred to the node with the wrong clock")
		}
		if c.Leader() == old {
			t.Fatalf("%v is the leader", old)
		}
		old.SetClock(0)
		c.Until("the node to be fit again", func() error { return errors.Join(health(old), transfer(c.Leader(), old)) })
		old.Exec("insert into t values(unixepoch())")
	})
}

// TestFollowerClockAhead proves that a follower whose clock is ahead is not ready and does not remain leader after
// other leaders fail, and that no entry has its time.
func TestFollowerClockAhead(t *testing.T) {
	simulate(t, whole.Options{Nodes: 5}, func(t *testing.T, c *whole.Cluster) {
		ahead := without(c, c.Leader())[:2]
		for _, follower := range ahead {
			follower.SetClock(10 * time.Second)
			awaitClock(c, follower, func(by time.Duration) bool { return by > 9*time.Second })
			c.Eventually("unfit follower", func() bool { return !status(follower).Fit })
			if health(follower) == nil {
				t.Error("a follower with a wrong clock is ready")
			}
		}
		for range 2 {
			leaderAmong(c, without(c, ahead...)...).Kill()
		}
		// A node whose clock is ahead may become the leader briefly if only it has the complete log. It then transfers the
		// leadership.
		leader := leaderAmong(c, without(c, ahead...)...)
		leader.Exec("create table t as select unixepoch() as x")
		rows, err := leader.Query(driver.LevelLocal, "select x from t")
		harness.Must(t, err)
		if stamp := time.Unix(rows[0][0].(int64), 0); time.Until(stamp) > 5*time.Second {
			t.Errorf("an entry has the time %v of a clock that is ahead", stamp)
		}
	})
}

// awaitClock waits until holds returns true for the difference that a node has determined for its clock.
func awaitClock(c *whole.Cluster, n *whole.Node, holds func(time.Duration) bool) {
	c.Helper()
	c.Until(fmt.Sprint(n, " to check its clock"), func() error {
		if by := n.DB().Status().ClockAhead; !holds(by) {
			return fmt.Errorf("its clock is ahead by %v", by)
		}
		return nil
	})
}

// awaitEqualClocks waits until no node regards its clock as different from those of the others.
func awaitEqualClocks(c *whole.Cluster) {
	c.Helper()
	for _, n := range c.Nodes() {
		awaitClock(c, n, func(by time.Duration) bool { return by.Abs() < time.Second })
	}
}

// TestClusterTime proves that after the clocks of all nodes were ten years ahead, the cluster's time can be set on all
// nodes with one command to any node, that no later leader restores the wrong time, and that an old session remains
// usable.
func TestClusterTime(t *testing.T) {
	simulate(t, whole.Options{}, func(t *testing.T, c *whole.Cluster) {
		turn := func(ahead time.Duration) {
			for _, n := range c.Nodes() {
				n.SetClock(ahead)
			}
			awaitEqualClocks(c) // the nodes must receive each other's new clocks first
		}
		conn := sessionAt(c, c.Node(1))
		year := func() string {
			t.Helper()
			rows, err := harness.Query(t.Context(), conn, driver.LevelSession, "insert into t values(strftime('%Y')) returning year")
			harness.Must(t, err)
			return fmt.Sprint(rows)
		}
		c.Node(2).Exec("create table t(year)")
		right := year()
		turn(10 * 365 * 24 * time.Hour)
		wrong := year()
		turn(0)
		if got := year(); got != wrong || got == right {
			t.Errorf("the years are %s, %s, %s", right, wrong, got)
		}
		leader := c.Leader()
		_, err := c.Follower().Control("settime")
		harness.Must(t, err)
		for range 3 {
			if got := year(); got != right {
				t.Errorf("after the time was set, with the leader %v, the year is %s, want %s", leader, got, right)
			}
			next := c.Node(leader.Number()%3 + 1)
			harness.Must(t, transfer(leader, next))
			leader = next
		}
	})
}
