package whole

import (
	"errors"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db"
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
