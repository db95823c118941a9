package whole

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// largeWrite needs several full packets.
var largeWrite = "create table if not exists large(a); insert into large values('" + strings.Repeat("x", 5000) + "')"

// writesWithin fails the test unless a large write succeeds within a time.
func (c *Cluster) writesWithin(client *Client, limit time.Duration) {
	c.Helper()
	begun := time.Now()
	c.Eventually("large write", func() bool { return client.Exec(largeWrite) == nil })
	if took := time.Since(begun); took > limit {
		c.Errorf("a write succeeded after %v", took)
	}
}

// TestPathShrinks proves that writes and joins work without a pause on every path that QUIC permits.
func TestPathShrinks(t *testing.T) {
	Run(t, Options{}, func(c *Cluster) {
		c.Network.Narrow(everywhere, 1200)
		fresh := c.AddNode()
		fresh.Start()
		c.catchUp(fresh)
		for _, n := range c.running() {
			c.writesWithin(c.Client(n.number), time.Second)
		}
	})
}

// TestLeaderLosesFullPackets proves that another node leads if only the small packets of the leader arrive.
func TestLeaderLosesFullPackets(t *testing.T) {
	Run(t, Options{}, func(c *Cluster) {
		leader, client := c.Leader(), c.Client(c.Follower().number)
		time.Sleep(3 * time.Second) // the connections have settled
		c.Network.Narrow(func(from, _ int) bool { return from == leader.number }, 1000)
		c.writesWithin(client, 10*time.Second)
		if c.Leader() == leader {
			c.Error("the leader has not changed")
		}
	})
}

// TestUnreachableLeader proves that a follower that is cut off only from the leader names it.
func TestUnreachableLeader(t *testing.T) {
	Run(t, Options{}, func(c *Cluster) {
		leader, follower := c.Leader(), c.Follower()
		c.Network.Cut(func(from, to int) bool {
			return Between(leader.number, follower.number)(from, to) || Between(follower.number, leader.number)(from, to)
		}, 0)
		time.Sleep(4 * time.Second)
		want := fmt.Sprintf("cannot reach the leader %s, though this node can reach 2 of 3 voters", leader.db.Status().Name)
		if err := follower.db.Ready(c.Context(), time.Minute); err == nil || !strings.Contains(err.Error(), want) {
			c.Errorf("got %v, want %q", err, want)
		}
	})
}
