//go:build soak

package whole

import (
	"strings"
	"testing"
	"time"
)

// The longer tests of the setting cluster.leaders, which `make sim` runs.

// A preferred leader that is unfit gives up, and leads again only after its recovery.
func TestPreferredLeaderIsUnfit(t *testing.T) {
	for name, set := range map[string]func(n *Node, unfit bool){
		"disk": func(n *Node, unfit bool) { n.disk.set(unfit, false) },
		"clock": func(n *Node, unfit bool) {
			if n.SetClock(0); unfit {
				n.SetClock(time.Hour)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			runPreferring(t, 3, "n1,n3", func(c *Cluster, _ *Client) {
				set(c.Node(1), true)
				c.leadsWithin(3, 6*time.Second)
				c.staysStable(time.Duration(*seconds) * time.Second)
				set(c.Node(1), false)
				c.staysStable(29 * time.Second)
				c.leadsWithin(1, 11*time.Second)
				c.expectCalm()
			})
		})
	}
}

// A preferred node that reaches the leader but no majority cannot take over. Attempts become rare, and the cluster has a stable leader.
func TestPreferredLeaderWithoutMajority(t *testing.T) {
	runPreferring(t, 5, "n1", func(c *Cluster, admin *Client) {
		c.must(admin.Control("set", "cluster.leaders=n2"))
		c.leadsWithin(2, 3*time.Second)
		c.Network.Cut(func(from, to int) bool { return Apart(1)(from, to) && from != 2 && to != 2 }, 0)
		c.must(admin.Control("set", "cluster.leaders=n1,n2"))
		for end := time.Now().Add(time.Duration(30+*seconds) * time.Second); time.Now().Before(end); {
			c.leadsWithin(2, 3*time.Second) // whichever node wins the election after an attempt
			time.Sleep(100 * time.Millisecond)
		}
		c.leadsWithin(2, 0)
		c.staysStable(2 * time.Second)
		toFirst := strings.Count(c.History.String(), `preferred node" peer=1`)
		if toFirst == 0 || toFirst > 1+*seconds/30 {
			c.Errorf("%d transfers to n1", toFirst)
		}
		c.must(admin.Do(kindSingle, time.Second))
	})
}

// Random partitions cause no wrong result with the setting, and a preferred node leads after them.
func TestPreferredLeaderUnderFaults(t *testing.T) {
	runPreferring(t, 3, "n1,n2", func(c *Cluster, _ *Client) {
		c.Load()
		for range *seconds / 2 {
			way := []Way{Apart(c.Leader().number), Apart(c.anyNode().number), Between(1, 3), Between(2, 1)}[c.random.IntN(4)]
			c.interrupt(way, 0)
			c.pause(time.Second)
		}
		c.load.end(false)
		for begun := time.Now(); c.Leader().number != 1; time.Sleep(time.Second) {
			if time.Since(begun) > 11*time.Minute { // the longest pause has ended
				c.Fatalf("%v leads", c.Leader())
			}
		}
		c.staysStable(time.Duration(*seconds) * time.Second)
	})
}

// Writers notice nothing while the nodes are stopped and started in turn, with a leadership that returns at once.
func TestPreferredLeaderIsRestarted(t *testing.T) {
	runPreferring(t, 3, "n1", func(c *Cluster, admin *Client) {
		c.must(admin.Exec(transactSchema))
		defer c.transact()()
		for _, number := range []int{1, 2, 3, 1} {
			c.Node(number).Stop()
			c.Node(number).Start()
			time.Sleep(time.Second)
		}
		if len(c.yields()) == 0 {
			c.Error("there was no transfer to n1")
		}
	})
}
