package whole

import (
	"testing"
	"time"

	"github.com/rsqld/rsqld/db"
)

// TestCertificates proves that certificates are renewed while a cluster runs, including that of a learner, and after a
// node or the whole cluster was stopped for longer than their lifetime. No request fails and no client is refused.
func TestCertificates(t *testing.T) {
	const lifetime, off = 20 * time.Second, time.Minute
	learner := func(node int, config *db.Config) {
		db.MachineOf(config).CertificateLifetime, config.Learner = lifetime, node == 4
	}
	Run(t, Options{Nodes: 4, Configure: learner}, func(c *Cluster) {
		work := func(d time.Duration, nodes ...int) {
			for begun := time.Now(); time.Since(begun) < d; time.Sleep(lifetime / 5) {
				for _, n := range nodes {
					client := c.Client(n) // opens a new connection
					c.must(client.Do(kindSingle, 5*time.Second))
					client.Close()
				}
			}
		}
		work(sized(2*lifetime, 5*lifetime), 1, 2, 3, 4)
		for _, n := range []int{c.Follower().number, 4} {
			c.Node(n).Stop()
			time.Sleep(off)
			c.Node(n).Start()
			c.Eventually("connection", func() bool { return c.Node(n).DB().Status().Raft.Leader != 0 })
			work(5*time.Second, n)
		}
		for n := range 4 {
			c.Node(n + 1).Stop()
		}
		time.Sleep(off)
		for n := range 4 {
			c.Node(n + 1).Start()
		}
		c.Leader()
		c.Eventually("connection of the learner", func() bool { return c.Node(4).DB().Status().Raft.Leader != 0 })
		work(lifetime, 1, 2, 3, 4)
	})
}
