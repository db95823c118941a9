package whole

import (
	"slices"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db"
)

// others returns the numbers of all running nodes except one.
func (c *Cluster) others(than *Node) (numbers []int) {
	for _, n := range c.running() {
		if n != than {
			numbers = append(numbers, n.number)
		}
	}
	return numbers
}

// TestClone proves that a copy of the directory of a running follower or leader stops after it is started, and that the
// cluster continues with the original.
func TestClone(t *testing.T) {
	Run(t, Options{}, func(c *Cluster) {
		client := c.Client()
		for _, n := range []*Node{c.Follower(), c.Leader()} {
			clone := n.Clone()
			c.must(client.Do(kindSingle, time.Minute))
			clone.Start()
			if stays := n.Settle(clone); stays != n {
				c.Errorf("%v ended instead of its clone", n)
			}
			c.must(client.Do(kindSingle, time.Minute))
		}
	})
}

// TestCloneTakesPlace proves that a copy that is started while the original is disconnected continues after the
// original is reconnected. The original stops, and no acknowledged write is lost.
func TestCloneTakesPlace(t *testing.T) {
	for _, from := range []func(*Cluster) *Node{(*Cluster).Follower, (*Cluster).Leader} {
		Run(t, Options{}, func(c *Cluster) {
			n := from(c)
			client := c.Client(c.others(n)...)
			clone := n.Clone()
			c.must(client.Do(kindSingle, time.Minute))
			c.Network.Cut(Apart(n.number), 0)
			clone.Start()
			c.Eventually("clone to take part", func() bool { return clone.db.Status().Raft.Leader != 0 })
			c.must(client.Do(kindSingle, time.Minute))
			c.Network.Heal()
			if stays := n.Settle(clone); stays != clone {
				c.Errorf("%v ended instead of the original", clone)
			}
			c.must(client.Do(kindSingle, time.Minute))
		})
	}
}

// TestCloneAtOnce proves that exactly one process remains if an original and its copy start at the same time.
func TestCloneAtOnce(t *testing.T) {
	Run(t, Options{}, func(c *Cluster) {
		for range 5 {
			n := c.Follower()
			n.Kill()
			clone := n.Clone()
			n.Start()
			clone.Start()
			stays := n.Settle(clone)
			// The next round needs all nodes to know the address that remains, or one of its processes may reach nobody.
			c.Eventually("published address", func() bool {
				return !slices.ContainsFunc(c.running(), func(other *Node) bool {
					return !slices.ContainsFunc(other.db.Members(), func(m db.Member) bool { return m.Address == stays.Address() })
				})
			})
			client := c.Client(stays.number)
			c.must(client.Do(kindSingle, time.Minute))
			client.Close()
		}
	})
}
