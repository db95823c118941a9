package whole

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/archive"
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

// statusCauses are faults of a cluster with three nodes, of which n1 leads and is asked.
var statusCauses = []struct {
	says string
	harm func(c *Cluster)
}{
	{"n3: does not answer n1", func(c *Cluster) { c.Node(3).Kill() }},
	{"no majority", func(c *Cluster) { c.Node(2).Kill(); c.Node(3).Kill() }},
	{"n2: has no connection with n3", func(c *Cluster) { c.Network.Cut(Between(2, 3), 0) }},
	{"n2: disk full", func(c *Cluster) { c.Node(2).disk.set(true, false) }},
	{"clock", func(c *Cluster) { c.Node(2).SetClock(time.Hour) }},
	{"n2: not ready: replication is stuck", func(c *Cluster) {
		c.Cleanup(c.Node(2).disk.hang())
		c.must(c.Client(1).Exec("create table t(a)"))
	}},
	{"the database shop has 9", func(c *Cluster) {
		c.must(c.Admin().Control("database", "create", "shop", "max_bytes=1048576"))
		c.must(c.ClientWith(driver.Config{Database: "shop"}).Exec("create table t(a); insert into t values(zeroblob(960000))"))
	}},
	{"has damaged databases: shop", func(c *Cluster) {
		c.must(c.Admin().Control("database", "create", "shop"))
		client := c.ClientWith(driver.Config{Database: "shop"})
		c.must(client.Exec("create table t(a); insert into t values(zeroblob(90000))"))
		backup, err := client.Backup()
		c.must(err)
		c.must(client.Restore(backup, nil)) // the log cannot repair a restored file
		loseEverywhere(c, "shop")
		if _, err := client.Query("select * from t"); err == nil {
			c.Error("a lost database is read")
		}
	}},
	{"nodes that cannot lead", func(c *Cluster) {
		c.must(c.Admin().Control("set", "cluster.leaders=n1,n3"))
		c.must(c.Admin().Control("demote", "n3"))
	}},
	{"n1: runs without the archive", func(c *Cluster) { restartWithArchive(c.Node(3), c.TempDir()) }},
	{"the leader writes to another directory or bucket", func(c *Cluster) {
		for _, n := range c.Nodes() {
			restartWithArchive(n, c.TempDir())
		}
	}},
	{"has found the archive emptied", func(c *Cluster) {
		dir := filepath.Join(c.TempDir(), "archive")
		for _, n := range c.Nodes() {
			restartWithArchive(n, dir)
		}
		time.Sleep(10 * time.Second)
		c.must(os.Rename(dir, dir+".moved"))
		_, err := c.Node(1).Control("database", "create", "later")
		c.must(err)
	}},
	{"cannot write to the archive", func(c *Cluster) {
		file := filepath.Join(c.TempDir(), "file")
		c.must(os.WriteFile(file, nil, 0o600))
		for _, n := range c.Nodes() {
			restartWithArchive(n, filepath.Join(file, "archive"))
		}
	}},
}

func restartWithArchive(n *Node, dir string) {
	n.Stop()
	n.Configure(func(config *db.Config) { config.Archive = archive.Directory(dir) })
	n.Start()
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
