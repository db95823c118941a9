package nodes_test

import (
	"fmt"
	"testing"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/testcluster/whole"
)

// cluster lets the helpers of this package talk to the nodes of a [whole.Cluster]. It numbers them from 0.
type cluster struct {
	*whole.Cluster
	nodes []*member
}

// member is the latest process of a node, which may have ended.
type member struct {
	*db.Node
	machine *whole.Node
	cluster *whole.Cluster
}

// withCluster runs a test on a new cluster, by default of three nodes in virtual time.
func withCluster(t *testing.T, o whole.Options, test func(*testing.T, *cluster)) {
	t.Helper()
	whole.Start(t, o, func(started *whole.Cluster) {
		c := &cluster{Cluster: started}
		for _, n := range started.Nodes() {
			c.nodes = append(c.nodes, &member{n.DB(), n, started})
		}
		test(c.T, c)
	})
}

// add starts another node, which joins the cluster.
func (c *cluster) add(learner bool) *member {
	c.Helper()
	return c.addWith(func(config *db.Config) { config.Learner = learner })
}

// addWith is add with a change of the configuration.
func (c *cluster) addWith(change func(*db.Config)) *member {
	c.Helper()
	n := c.AddNode()
	n.Configure(change)
	n.Start()
	m := &member{n.DB(), n, c.Cluster}
	c.nodes = append(c.nodes, m)
	return m
}

func (m *member) stop() { m.machine.Stop() }

func (m *member) kill() { m.machine.Kill() }

// restart starts a stopped node without a token or addresses to join. change may be nil.
func (m *member) restart(change func(*db.Config)) {
	m.cluster.Helper()
	m.machine.Configure(func(config *db.Config) {
		config.Join, config.Token = nil, ""
		if change != nil {
			change(config)
		}
	})
	m.machine.Start()
	m.Node = m.machine.DB()
}

func (c *cluster) awaitVoters(count int) {
	c.Helper()
	c.Until("the voters", func() error {
		for _, n := range c.nodes {
			if s := n.Status().Raft; len(s.Configuration.Voters) != count || s.Leader == 0 {
				return fmt.Errorf("node %d knows %v and leader %d", n.ID(), s.Configuration, s.Leader)
			}
		}
		return nil
	})
}

func (c *cluster) leader() int { return c.Leader().Number() - 1 }

func (c *cluster) dir(i int) string { return c.nodes[i].machine.Dir() }

func (c *cluster) open(i int) *driver.Conn { return open(c, c.nodes[i], c.dir(0)) }

func (c *cluster) raw(i int) *raw { return greeted(c, c.nodes[i], c.dir(0)) }
