package whole

import (
	"testing"
	"time"
)

// TestKill proves that requests of every kind succeed between crashes of nodes, with and without a power failure, and
// that all nodes have the same content at the end.
func TestKill(t *testing.T) {
	Run(t, Options{Seed: 1}, func(c *Cluster) {
		client := c.Client()
		for i, die := range []func(*Node){(*Node).Kill, (*Node).CutPower, (*Node).Kill, (*Node).CutPower} {
			for _, kind := range allKinds {
				if err := client.Do(kind, time.Minute); err != nil {
					c.Errorf("%s: %v", kind, err)
				}
			}
			n := c.Node(1 + i%3)
			if i == 3 {
				n = c.Leader()
			}
			die(n)
			n.Start()
			c.Leader()
		}
	})
}
