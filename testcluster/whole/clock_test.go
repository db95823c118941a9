package whole

import (
	"testing"
	"time"

	"github.com/rsqld/rsqld/raft"
)

// setClocks sets the wall clocks of all nodes.
func (c *Cluster) setClocks(ahead time.Duration) {
	for _, n := range c.nodes {
		n.SetClock(ahead)
	}
}

// TestSuspendedClient proves that after a client was suspended for more than an hour and the cluster has removed its
// session, its next request of any kind is executed immediately and once, with only a few log entries.
func TestSuspendedClient(t *testing.T) {
	Run(t, Options{Seed: 1}, func(c *Cluster) {
		var suspended []*Client
		for range allKinds {
			suspended = append(suspended, c.Client())
		}
		other := c.Client()
		for minute := range 70 { // by the clocks of the nodes, not of the clients
			c.setClocks(time.Duration(minute) * time.Minute)
			c.must(other.Do(kindSingle, patience))
		}
		commit := func() raft.Index { return c.Leader().db.Status().Raft.Commit }
		for i, kind := range allKinds {
			before, begun := commit(), time.Now()
			err := suspended[i].Do(kind, patience)
			if entries := commit() - before; err != nil || time.Since(begun) > time.Second || entries > 10 {
				c.Errorf("%s takes %v and %d entries: %v", kind, time.Since(begun), entries, err)
			}
		}
	})
}

// TestClocksJump proves that open sessions can write after the clocks of all nodes have jumped forward and back.
func TestClocksJump(t *testing.T) {
	Run(t, Options{Seed: 1}, func(c *Cluster) {
		client := c.Client()
		for _, ahead := range []time.Duration{2 * time.Hour, 0, -2 * time.Hour, 1000 * time.Hour, 0} {
			c.setClocks(ahead)
			for _, kind := range allKinds {
				begun := time.Now()
				if err := client.Do(kind, patience); err != nil || time.Since(begun) > time.Second {
					c.Errorf("%s takes %v with clocks that are %v ahead: %v", kind, time.Since(begun), ahead, err)
				}
			}
		}
	})
}

// TestSuspendedCluster proves that clients can write in their open sessions after all machines were stopped for hours.
func TestSuspendedCluster(t *testing.T) {
	Run(t, Options{Seed: 1}, func(c *Cluster) {
		client := c.Client()
		for range 2 {
			for _, kind := range allKinds {
				if err := client.Do(kind, patience); err != nil {
					c.Errorf("%s: %v", kind, err)
				}
			}
			for _, n := range c.nodes {
				n.Kill()
			}
			time.Sleep(3 * time.Hour)
			for _, n := range c.nodes {
				n.Start()
			}
		}
	})
}
