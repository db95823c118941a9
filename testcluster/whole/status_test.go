package whole

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/driver"
)

// askAt returns the only row of a verb at one node.
func (c *Cluster) askAt(n *Node, verb string, args ...string) []any {
	c.Helper()
	conn, err := c.Connector(driver.Config{Addresses: []string{n.Address()}, NoDiscovery: true}).Open(c.Context())
	c.must(err)
	defer conn.Close()
	results, err := collect(conn.Control(c.Context(), verb, args...))
	c.must(err)
	return results[0].rows[0]
}

// warningsAt returns the warnings of the survey of a node, one in each line.
func (c *Cluster) warningsAt(n *Node) (text string) {
	c.Helper()
	var s struct {
		Well     bool
		Warnings []struct{ Node, Text, Remedy string }
	}
	c.must(json.Unmarshal([]byte(c.askAt(n, "survey")[0].(string)), &s))
	for _, w := range s.Warnings {
		if text += w.Node + ": " + w.Text + "\n"; w.Remedy == "" || s.Well {
			c.Errorf("the warning %q has the remedy %q, and the cluster is well: %v", w.Text, w.Remedy, s.Well)
		}
	}
	return text
}

// statusCauses are faults of the disks of three nodes, of which n1 leads and is asked. TestHealthChecks of package
// nodes has the other faults.
var statusCauses = []struct {
	says string
	harm func(c *Cluster)
}{
	{"n2: disk full", func(c *Cluster) { c.Node(2).disk.set(true, false) }},
	{"n2: its disk hangs", func(c *Cluster) {
		c.Cleanup(c.Node(2).disk.hang())
		c.must(c.Client(1).Exec("create table t(a)"))
	}},
}

// TestStatusNamesCauses proves that a survey has no warning without a fault, and names the cause of each fault.
func TestStatusNamesCauses(t *testing.T) {
	for _, cause := range statusCauses {
		t.Run(cause.says, func(t *testing.T) {
			Start(t, Options{}, func(c *Cluster) {
				awaitWarning := func(matches func(string) bool) {
					c.Until("the warnings", func() error {
						if text := c.warningsAt(c.Node(1)); !matches(text) {
							return fmt.Errorf("they are %q", text)
						}
						return nil
					})
				}
				awaitWarning(func(text string) bool { return text == "" })
				cause.harm(c)
				awaitWarning(func(text string) bool { return strings.Contains(text, cause.says) })
			})
		})
	}
}

// A log that waits for space is no hung disk.
func TestFullDiskDoesNotHang(t *testing.T) {
	Start(t, Options{}, func(c *Cluster) {
		c.Node(2).disk.set(true, false)
		c.must(c.Client(1).Exec("create table t(a)"))
		var reports string
		for range 20 {
			time.Sleep(time.Second)
			reports += c.warningsAt(c.Node(1)) + fmt.Sprintln(c.Node(2).readiness())
		}
		if strings.Contains(reports, "hangs") || !strings.Contains(reports, "n2: disk full") {
			c.Errorf("the reports are:\n%s", reports)
		}
	})
}

// TestStopWhenPermitted stops nodes whenever the cluster permits it, starts them, and changes their roles, without pauses. After
// each stop, a write must succeed.
func TestStopWhenPermitted(t *testing.T) {
	Start(t, Options{Nodes: 4, Seed: 1}, func(c *Cluster) {
		admin := c.Admin()
		c.must(admin.Exec("create table t(a)"))
		var changes sync.WaitGroup
		defer changes.Wait()
		answers := map[bool]int{}
		for range 40 {
			n := c.Node(1 + c.random.IntN(4))
			switch asked := c.running()[c.random.IntN(len(c.running()))]; {
			case !n.Up():
				n.Start()
			case c.random.IntN(3) == 0 && len(c.running()) == 4:
				conn, err := c.Connector(driver.Config{}).Open(c.Context())
				c.must(err)
				changes.Go(func() { // it may be refused, and overlaps with the next steps
					ctx, cancel := context.WithTimeout(c.Context(), patience)
					defer cancel()
					_, err := collect(conn.Control(ctx, []string{"promote", "demote"}[n.number%2], fmt.Sprint("n", n.number)))
					c.Logf("changing the role of %v: %v", n, errors.Join(err, conn.Close()))
				})
			default:
				permitted := c.askAt(asked, "may_stop", fmt.Sprint("n", n.number))[1] == nil
				if answers[permitted]++; permitted {
					n.Kill()
					c.Until("a write without "+n.String(), func() error { return admin.Exec("insert into t values(zeroblob(10000))") })
				}
			}
		}
		if c.Log(answers); answers[true] < 3 || answers[false] < 3 {
			c.Errorf("the answers are %v", answers)
		}
	})
}

// TestLoadOfDatabases proves that the list of databases counts each request once, whichever node has received and executed it.
func TestLoadOfDatabases(t *testing.T) {
	Start(t, Options{}, func(c *Cluster) {
		admin := c.Admin()
		c.must(admin.Control("database", "create", "shop"))
		for _, n := range c.Nodes() {
			client := c.ClientWith(driver.Config{Database: "shop"}, n.number)
			c.must(client.Exec(fmt.Sprintf("create table t%d(a)", n.number)))
			c.must(errors.Join(client.Exec("select * from t1"), client.Exec("select count(*) from t1")))
		}
		list, err := collect(admin.conn.Control(c.Context(), "databases"))
		c.must(err)
		if shop := list[0].rows[1]; shop[5] != int64(6) || shop[6] != int64(3) {
			c.Errorf("after 6 reads and 3 writes, the list has %v", shop)
		}
	})
}
