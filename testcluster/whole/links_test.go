package whole

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/raft/replica"
)

// keepsLeader fails the test if there is an election while during runs.
func (c *Cluster) keepsLeader(during func()) {
	c.Helper()
	before := c.Leader().db.Status().Raft.Term
	during()
	if after := c.Leader().db.Status().Raft.Term; after != before {
		c.Errorf("elections have raised the term from %d to %d", before, after)
	}
}

// TestLeaderStaysBehindLongQueue proves that heartbeats which wait behind large writes cause no election.
func TestLeaderStaysBehindLongQueue(t *testing.T) {
	const rate, size = 10_000_000 / 8, 1_000_000
	Start(t, Options{}, func(c *Cluster) {
		leader := c.Leader()
		leader.Exec("create table large(a)")
		c.Network.Place(2*time.Millisecond, 0) // QUIC would take reordered packets for congestion
		c.Network.limitUplinks(rate, 400*time.Millisecond)
		c.keepsLeader(func() {
			for range 10 {
				begun := time.Now()
				leader.Exec("insert into large values(?)", strings.Repeat("x", size))
				if took := time.Since(begun); took < size*time.Second/rate {
					c.Fatalf("a write took %v, which is faster than the link", took)
				}
				time.Sleep(1500 * time.Millisecond)
			}
		})
	})
}

// TestLeaderStaysDespiteLoss proves that an idle minute with 5 % loss causes no election, also if the quorum needs every
// running voter.
func TestLeaderStaysDespiteLoss(t *testing.T) {
	for _, down := range []int{0, 1} {
		t.Run(fmt.Sprint(down, " down"), func(t *testing.T) {
			Start(t, Options{}, func(c *Cluster) {
				for range down {
					c.Follower().Kill()
				}
				c.Network.Place(30*time.Millisecond, 0)
				c.Network.Lose(everywhere, 0.05)
				c.keepsLeader(func() { time.Sleep(time.Minute) })
			})
		})
	}
}

// TestFailoverTakesOneTimeout proves that followers do not wait for as long as a leader does: after a kill they begin an
// election within two election timeouts, and each split vote costs at most that time again.
func TestFailoverTakesOneTimeout(t *testing.T) {
	Start(t, Options{}, func(c *Cluster) {
		for range 5 {
			time.Sleep(2 * time.Second)
			old := c.Leader()
			before, begun := old.db.Status().Raft.Term, time.Now()
			old.Kill()
			elections := time.Duration(c.Leader().db.Status().Raft.Term - before)
			if took := time.Since(begun); took > elections*2*replica.DefaultElectionTimeout+2*replica.Tick {
				c.Errorf("the failover took %v with %d elections", took, elections)
			}
			old.Start()
		}
	})
}

// TestReplacedLeaderServesNothing proves that a leader in a minority that has not stepped down yet answers no read that
// needs a quorum, and refuses writes with a known outcome.
func TestReplacedLeaderServesNothing(t *testing.T) {
	for _, test := range []struct {
		name, sql string
		level     driver.Level
		relayed   bool
	}{
		{"strong", "select a from t", driver.LevelStrong, false},
		{"linearizable", "select a from t", driver.LevelLinearizable, false},
		{"linearizable at its follower", "select a from t", driver.LevelLinearizable, true},
		{"write", "insert into t values(2)", driver.LevelSession, false},
		{"write at its follower", "insert into t values(2)", driver.LevelSession, true},
	} {
		t.Run(test.name, func(t *testing.T) {
			Start(t, Options{Nodes: 5}, func(c *Cluster) {
				old, follower := c.Leader(), c.Follower()
				old.Exec("create table t(a)")
				at := old
				if test.relayed {
					at = follower
				}
				client := c.ClientWith(driver.Config{Level: test.level, NoDiscovery: true}, at.number)
				c.Network.Cut(Apart(old.number, follower.number), 0)
				time.Sleep(4 * replica.DefaultElectionTimeout)
				c.Eventually("new leader", func() bool { return c.Leader() != old })
				c.Leader().Exec("insert into t values(1)")
				if old.db.Status().Raft.Role != raft.Leader {
					c.Fatal("the old leader has stepped down already")
				}
				begun := time.Now()
				rows, err := client.Query(test.sql)
				if took := time.Since(begun); !errors.Is(err, driver.ErrNoQuorum) || took > 2200*time.Millisecond {
					c.Errorf("got %v, %v after %v", rows, err, took)
				}
			})
		})
	}
}
