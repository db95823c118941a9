package nodes_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/testcluster/whole"
)

// All nodes of a cluster change their addresses while they are stopped. Their only hint is the address of one node,
// which has missed entries and cannot become leader. They find each other, and the table of members is updated.
func TestAllAddressesChange(t *testing.T) {
	t.Parallel()
	withCluster(t, whole.Options{}, func(t *testing.T, c *cluster) {
		for range 2 {
			c.add(false)
		}
		c.awaitVoters(5)
		mustRun(t, c.open(0), "create table t(x)")
		for i, n := range c.nodes {
			n.stop()
			if i == 0 { // the others write without the first node
				c.Until("a write without the first node", func() error {
					_, err := run(t, c.open(1), driver.Request{SQL: "insert into t values(1)"})
					return err
				})
			}
		}
		before := make([]string, len(c.nodes))
		for i, n := range c.nodes {
			before[i] = n.Address()
			n.machine.Move()
			n.restart(func(config *db.Config) {
				if i > 0 {
					config.Join = []string{c.nodes[0].Address()}
				}
			})
		}
		c.Until("all nodes know all addresses", func() error {
			for i := range c.nodes {
				rows, err := control(t, c.open(i), "nodes")
				if err != nil {
					return err
				}
				for j, n := range c.nodes {
					if got := fmt.Sprint(rows); !strings.Contains(got, n.Address()) || strings.Contains(got, before[j]) || strings.Contains(got, "unreachable") {
						return fmt.Errorf("node %d knows %s", i+1, got)
					}
				}
			}
			return nil
		})
		for i := range c.nodes {
			expect(t, c.open(i), driver.Request{SQL: "select count(*) from t", Level: driver.LevelLinearizable}, "[[1]]")
		}
		mustRun(t, c.open(0), "insert into t values(2)")
	})
}
