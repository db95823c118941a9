package whole

import (
	"fmt"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/driver"
)

// readTime returns how long a client takes to read from the table t.
func (c *Cluster) readTime(client *Client) time.Duration {
	c.Helper()
	begun := time.Now()
	_, err := client.Query("select count(*) from t")
	c.must(err)
	return time.Since(begun)
}

// readerAt returns a client that stays at a node, and has opened the connections that its reads need.
func (c *Cluster) readerAt(n *Node, level driver.Level) *Client {
	c.Helper()
	c.catchUp(n)
	client := c.ClientWith(driver.Config{Level: level, NoDiscovery: true}, n.number)
	c.readTime(client)
	return client
}

// The round trips between nodes are those that docs/scale.md lists.
func TestRoundTripsOfReads(t *testing.T) {
	t.Parallel()
	const roundTrip = 20 * time.Millisecond
	type trips struct{ leader, follower, learner int }
	for voters, linearizable := range map[int]trips{3: {1, 1, 2}, 5: {1, 2, 2}} {
		t.Run(fmt.Sprint(voters, " voters"), func(t *testing.T) {
			Start(t, Options{Nodes: voters + 1, Learners: 1, Configure: keepPower}, func(c *Cluster) {
				c.must(c.Admin().Exec("create table t(a)"))
				c.Network.Place(roundTrip, 0)
				for level, want := range map[driver.Level]trips{
					driver.LevelLocal:        {0, 0, 0},
					driver.LevelSession:      {0, 0, 0},
					driver.LevelLinearizable: linearizable,
					"":                       linearizable,
					driver.LevelStrong:       {1, 2, 2},
				} {
					count := func(n *Node) int {
						return int(c.readTime(c.readerAt(n, level)) / roundTrip)
					}
					got := trips{count(c.Leader()), count(c.Follower()), count(c.Node(voters + 1))}
					if got != want {
						c.Errorf("reads at level %v take %+v round trips, want %+v", level, got, want)
					}
				}
			})
		})
	}
}

// Without a round, no heartbeat precedes the leader's answer. The follower must still learn at once that the entries
// up to the read index are committed, also if no further write follows.
func TestFollowerReadsBesideWrites(t *testing.T) {
	t.Parallel()
	const roundTrip, toClient = 2 * time.Millisecond, 100 * time.Microsecond
	Start(t, Options{Configure: keepPower}, func(c *Cluster) {
		leader := c.Leader()
		writer := c.Client(leader.number)
		c.must(writer.Exec("create table t(a)"))
		c.Network.Place(roundTrip, toClient)
		for _, follower := range c.Nodes() {
			if follower == leader {
				continue
			}
			reader := c.readerAt(follower, driver.LevelLinearizable)
			for round := range 40 {
				for range 1 + round%4 { // a leader defers the later entries of a tick for one follower
					c.must(writer.Exec("insert into t values(1)"))
				}
				if took := c.readTime(reader); took >= 2*roundTrip {
					c.Errorf("read %d at %v took %v", round, follower, took)
				}
			}
		}
	})
}
