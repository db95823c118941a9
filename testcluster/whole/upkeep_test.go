package whole

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/sqlite"
)

// The tests of this file prove that a node repairs and tidies its named databases like default.

// namedFiles returns the files of the node's named databases.
func (n *Node) namedFiles() []string {
	files, err := filepath.Glob(filepath.Join(n.Dir(), "db", "databases", "*", "*", "*", "main.sqlite"))
	n.cluster.must(err)
	return files
}

// hasEqualHashes reports whether verify finds the same hash on all nodes.
func (c *Cluster) hasEqualHashes(admin *Client) bool {
	results, err := collect(admin.conn.Control(c.Context(), "verify"))
	c.must(err)
	rows := results[len(results)-1].rows
	return len(rows) == len(c.nodes) && !slices.ContainsFunc(rows, func(row []any) bool { return row[len(row)-1] != "equal" })
}

// A node gets all databases back after a crash, as a new learner, and after the file of one was lost or changed.
func TestNamedDatabasesAreRepaired(t *testing.T) {
	long(t)
	t.Parallel()
	configure := func(node int, config *db.Config) {
		config.LogSegmentBytes, config.LogKeepBytes, config.LogMaxBytes = 16<<10, 16<<10, db.MinLogMaxBytes
		config.Learner = node == 4
	}
	Run(t, Options{Configure: configure}, func(c *Cluster) {
		c.createWithItems("a", "b")
		admin, items := c.Client(c.Leader().number), int64(0)
		writers := []*Client{c.in("a", c.Leader()), c.in("b", c.Leader())}
		write := func(bytes int) {
			for _, w := range writers {
				c.must(w.Exec(fmt.Sprintf("insert into item(x) values('%s')", strings.Repeat("x", bytes))))
			}
			items++
		}
		check := func(what string, n *Node) {
			c.Eventually("equal hashes after "+what, func() bool { return c.hasEqualHashes(admin) })
			for _, name := range []string{"a", "b"} {
				client := c.in(name, n)
				if client.wantItems(items); client.conn.Node() != uint64(n.db.ID()) {
					c.Errorf("after %s, %v does not serve %s", what, n, name)
				}
				client.Close()
			}
		}
		n := c.Follower()
		write(1)
		n.CutPower()
		write(1)
		n.Start()
		check("a crash", n)

		n.Stop()
		c.isDamaged = true
		c.must(os.RemoveAll(filepath.Dir(n.namedFiles()[0])))
		n.Start()
		check("the loss of a file", n)

		n.Stop()
		conn, err := sqlite.Open(n.namedFiles()[1], sqlite.Options{})
		c.must(err)
		c.must(conn.Exec("insert into item(x) values('only here')"))
		c.must(conn.Close())
		n.Start()
		if c.catchUp(n); c.hasEqualHashes(admin) {
			c.Error("verify does not find the changed file")
		}
		write(1) // its row gets another id
		check("a divergence", n)

		for c.Leader().db.Status().Raft.First < 20 {
			write(50_000)
		}
		learner := c.AddNode()
		learner.Start()
		check("joining", learner)
		if learner.db.Status().Raft.First < 20 {
			c.Error("the learner got no snapshot")
		}
	})
}

// The leader removes an abandoned upload and returns unused pages, also of a database whose files it has closed.
func TestRestingDatabasesAreTidied(t *testing.T) {
	t.Parallel()
	const reserve = 64 << 20
	var free atomic.Int64
	free.Store(100 * reserve)
	configure := func(_ int, config *db.Config) {
		db.MachineOf(config).SQLFault, config.DiskReserve = nil, reserve
		db.MachineOf(config).DiskSpace = func() (int64, int64, error) { return free.Load(), 200 * reserve, nil }
	}
	Run(t, Options{Nodes: 1, Configure: configure}, func(c *Cluster) {
		n := c.Leader()
		c.createWithItems("a", "b")
		a, b := c.in("a", n), c.in("b", n)
		backup, err := a.Backup()
		c.must(err)
		uploaded := func(client *Client) any {
			results, err := collect(client.conn.Control(c.Context(), "upload", backup.args...))
			c.must(err)
			return results[0].rows[0][0]
		}
		sent, err := a.Upload(backup, 0)
		if c.must(err); uploaded(a) != int64(sent) || uploaded(b) != int64(0) {
			c.Errorf("after %d bytes for a, a has %v and b has %v", sent, uploaded(a), uploaded(b))
		}
		c.must(b.Exec("insert into item(x) values(zeroblob(5000000)); delete from item"))

		time.Sleep(10*time.Minute + 5*time.Second)
		if have := uploaded(a); have != int64(0) {
			c.Errorf("the abandoned upload still has %v bytes", have)
		}
		before := n.db.Status().DBBytes
		free.Store(reserve * 3 / 2)
		c.Eventually("smaller files", func() bool { return n.db.Status().DBBytes < before-4_000_000 })
		free.Store(100 * reserve)
	})
}
