package whole

import (
	"errors"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/driver"
)

// withLearners makes all nodes after the third one learners.
var withLearners = Options{Configure: func(node int, config *db.Config) { config.Learner = node > 3 }}

// addLearner starts a learner and waits until it is ready.
func (c *Cluster) addLearner() *Node {
	n := c.AddNode()
	n.Start()
	c.Eventually("ready learner", func() bool { return n.db.Ready(c.Context(), time.Second) == nil })
	return n
}

// touching selects all packets from and to a node, which is then like a paused process.
func touching(node int) Way { return func(from, to int) bool { return from == node || to == node } }

// TestReadsScale proves that running programs with one address send their reads to learners that join, within ten seconds.
func TestReadsScale(t *testing.T) {
	long(t)
	for name, test := range map[string]struct {
		readers         int
		rest, roundTrip time.Duration
	}{
		"saturated pool": {20, time.Millisecond, 60 * time.Millisecond},
		"idle pool":      {8, 20 * time.Millisecond, 0}, // a few connections do most of the work
	} {
		t.Run(name, func(t *testing.T) {
			Run(t, withLearners, func(c *Cluster) {
				c.Network.Place(0, test.roundTrip)
				spread := c.Pool(driver.Config{Spread: true}, test.readers, test.rest, 1)
				learners := c.Pool(driver.Config{Target: driver.TargetLearner}, 4, 100*time.Millisecond, 1)
				time.Sleep(time.Second)
				c.addLearner()
				c.addLearner()
				time.Sleep(3 * time.Second)
				shares, _ := spread.Watch(6 * time.Second)
				for _, n := range c.nodes {
					if share := shares[uint64(n.db.ID())]; share < 15 || share > 25 {
						c.Errorf("%v answers %d %% of the reads: %v", n, share, shares)
					}
				}
				if shares, _ := learners.Watch(time.Second); shares[4]+shares[5] < 95 {
					c.Errorf("with target=learner the shares are %v", shares)
				}
			})
		})
	}
}

// TestLearnerFails proves that no request fails when a learner is stopped, killed, paused, cut off or removed, that later reads do
// not wait for it, and that they return when it is back.
func TestLearnerFails(t *testing.T) {
	long(t)
	Run(t, withLearners, func(c *Cluster) {
		n := c.addLearner()
		c.Pool(driver.Config{Spread: true}, 2, 200*time.Millisecond, 1) // meets each fault at a random time
		learners := c.Pool(driver.Config{Target: driver.TargetLearner}, 3, 200*time.Millisecond, 1)
		for _, fault := range []struct {
			name        string
			begin, mend func()
		}{
			{"stopped", n.Stop, n.Start},
			{"killed", n.Kill, n.Start},
			{"paused", func() { c.Network.Cut(touching(n.number), 0) }, c.Network.Heal},
			{"cut off", func() { c.Network.Cut(Apart(n.number), 0) }, c.Network.Heal},
			{"removed", func() { c.must(c.Admin().Control("remove", "4")) }, n.Retire},
		} {
			var shares map[uint64]int
			for begun := time.Now(); shares[4] != 100; shares, _ = learners.Watch(time.Second) {
				if time.Since(begun) > 10*time.Second {
					c.Fatalf("before the learner is %s, the shares are %v", fault.name, shares)
				}
			}
			fault.begin()
			time.Sleep(4 * time.Second)
			if shares, longest := learners.Watch(time.Second); shares[4] != 0 || len(shares) == 0 || longest > 50*time.Millisecond {
				c.Errorf("while the learner is %s, the shares are %v, and a read takes %v", fault.name, shares, longest)
			}
			fault.mend()
		}
	})
}

// TestWritesAvoidRestrictedLearner proves that a program which has found a learner by itself can write although the cluster accepts
// no writes through learners.
func TestWritesAvoidRestrictedLearner(t *testing.T) {
	Run(t, Options{Nodes: 2, Configure: func(node int, config *db.Config) { config.Learner = node == 2 }}, func(c *Cluster) {
		c.must(c.Client(1).Control("set", "cluster.learner_role=read"))
		c.catchUp(c.Node(2))
		for _, kind := range []Kind{kindSingle, kindScript, kindTransaction, kindConcurrent} {
			client := c.ClientWith(driver.Config{Target: driver.TargetLearner}, 1)
			from := client.conn.Node()
			if err := client.Do(kind, patience); from != 2 || err != nil {
				c.Errorf("%s at node %d: %v", kind, from, err)
			}
		}
	})
}

// TestClientsLeaveCutOffNode proves that a session without any option continues at another node if its own one is cut off from a
// healthy cluster, whatever it sends, and that it stays with discover=false.
func TestClientsLeaveCutOffNode(t *testing.T) {
	Run(t, Options{}, func(c *Cluster) {
		n := c.Follower()
		clients := make(map[Kind]*Client)
		for _, kind := range allKinds {
			clients[kind] = c.Client(n.number)
		}
		bounded := c.ClientWith(driver.Config{Level: driver.LevelLocal, MaxStaleness: time.Second}, n.number)
		watcher, pinned := c.Client(n.number), c.ClientWith(driver.Config{NoDiscovery: true}, n.number)
		c.Network.Cut(Apart(n.number), 0)
		time.Sleep(2 * time.Second)
		writer := c.Client(c.Leader().number)
		c.must(writer.Do(kindSingle, time.Second))
		for kind, client := range clients {
			client.conn.SetMinIndex(writer.conn.Index())
			begun := time.Now()
			if err := client.Do(kind, patience); err != nil || client.conn.Node() == uint64(n.db.ID()) || time.Since(begun) > time.Second {
				c.Errorf("%s: %v at node %d after %v", kind, err, client.conn.Node(), time.Since(begun))
			}
		}
		c.must(bounded.Exec("select count(*) from t"))
		if err := watcher.Control("health"); err == nil {
			c.Error("another node has answered the question whether this one is healthy")
		}
		if err := pinned.Do(kindSingle, patience); !errors.Is(err, driver.ErrNoQuorum) {
			c.Errorf("with discover=false: %v", err)
		}
	})
}
