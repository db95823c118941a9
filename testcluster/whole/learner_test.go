package whole

import (
	"errors"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/control"
	"github.com/rsqld/rsqld/db/driver"
)

// TestLearnerRoleIsLocal proves that cluster.learner_role limits what a learner executes itself, but only while it is
// set, and that it applies to open sessions.
func TestLearnerRoleIsLocal(t *testing.T) {
	second := func(node int, config *db.Config) { config.Learner = node == 2 }
	Run(t, Options{Nodes: 2, Configure: second}, func(c *Cluster) {
		atVoter, atLearner := c.Client(1), c.Client(2)
		for _, test := range []struct {
			value   string
			allowed bool
		}{{"", true}, {"read", false}, {"admin", true}, {"write", false}, {"", true}} {
			c.must(atVoter.Control("set", "cluster.learner_role="+test.value))
			c.catchUp(c.Node(2))
			c.must(atVoter.Control("statements"))
			c.must(atLearner.Exec("select 1"))
			switch err := atLearner.Control("statements"); {
			case test.allowed && err == nil:
			case !test.allowed && errors.Is(err, driver.ErrDenied) && strings.Contains(err.Error(), "node 2 is a learner"):
			default:
				c.Errorf("with the value %q: %v", test.value, err)
			}
		}
	})
}

// Voters do not believe the acknowledgements of a learner, so the command must reach one of them.
func TestAcknowledgeAtLearner(t *testing.T) {
	t.Parallel()
	Start(t, Options{Nodes: 4, Learners: 1}, func(c *Cluster) {
		n := c.Follower()
		n.loseDisk()
		n.Start()
		c.awaitReady()
		ids := c.awaitIncidents("replaced_disk")
		pinned := c.ClientWith(driver.Config{NoDiscovery: true}, 4)
		if err := pinned.Control("acknowledge", ids...); !errors.Is(err, driver.ErrDenied) {
			c.Errorf("a client that cannot leave the learner gets %v", err)
		}
		conn, err := c.Connector(driver.Config{Addresses: []string{c.Node(4).Address()}}).Open(c.Context())
		c.must(err)
		_, err = control.New(conn.Control).Acknowledge(c.Context(), ids...)
		c.must(err)
		c.awaitNoWarning()
	})
}

func TestVoterWarnsOfLearnerOption(t *testing.T) {
	t.Parallel()
	Start(t, Options{Nodes: 2, Learners: 1}, func(c *Cluster) {
		for _, n := range c.Nodes() {
			var log strings.Builder
			n.Stop()
			n.Configure(func(config *db.Config) {
				config.Learner, config.Logger = true, slog.New(slog.NewTextHandler(&log, nil))
			})
			n.Start()
			time.Sleep(3 * time.Second)
			n.Stop()
			if strings.Contains(log.String(), "--learner has no effect") != (n.number == 1) {
				c.Errorf("%v logs:\n%s", n, &log)
			}
			n.Start()
		}
	})
}
