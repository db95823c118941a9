package whole

import (
	"context"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/driver"
)

// runForgetful runs a test on a single node, which has no peer to repair it. In a power failure its named database loses all unsynced
// writes, and the other files lose none. The client uses that database.
func runForgetful(t *testing.T, test func(c *Cluster, n *Node, client *Client)) {
	t.Parallel()
	Run(t, Options{Nodes: 1, Databases: []string{"a"}}, func(c *Cluster) {
		c.survive = func(name string, unsynced int) int {
			if isNamed(name) {
				return 0
			}
			return unsynced
		}
		test(c, c.Node(1), c.ClientWith(driver.Config{Database: "a"}))
		if c.Tally.Counts().NamedLosses == 0 {
			c.Error("the named database has lost no write")
		}
	})
}

// TestDatabaseLosesWrites proves that a node applies the entries again that a named database has lost in a power failure, whether
// default is ahead of it or not, and that it loses none before the stored position.
func TestDatabaseLosesWrites(t *testing.T) {
	runForgetful(t, func(c *Cluster, n *Node, client *Client) {
		other := c.Client()
		for _, rest := range []time.Duration{0, 15 * time.Second} { // the node stores its position after 10 s
			for _, last := range []*Client{client, other} {
				c.must(client.Do(kindTransaction, patience))
				c.must(last.Do(kindSingle, patience))
				time.Sleep(rest)
				before, size := c.Tally.Counts().NamedLosses, n.namedBytes()
				n.CutPower()
				if lost, left := c.Tally.Counts().NamedLosses-before, n.namedBytes(); rest == 0 && (lost == 0 || left >= size) {
					c.Errorf("the named database has lost %d writes, and has %d bytes of %d", lost, left, size)
				}
				n.Start()
				c.must(client.Do(kindLatest, patience))
			}
		}
	})
}

// namedBytes returns the size of the write-ahead log of the only named database.
func (n *Node) namedBytes() int64 {
	logs, err := filepath.Glob(filepath.Join(n.Dir(), "db", "databases", "*", "*", "*", databaseName+"-wal"))
	if err != nil || len(logs) != 1 {
		n.cluster.Fatalf("%v has the logs %v, want one: %v", n, logs, err)
	}
	info, err := os.Stat(logs[0])
	n.cluster.must(err)
	return info.Size()
}

// TestPowerFailsWithinBarrier proves that no entry is applied again under a later setting, for a power failure before each
// operation of the entry that changes the setting.
func TestPowerFailsWithinBarrier(t *testing.T) {
	runForgetful(t, func(c *Cluster, n *Node, client *Client) {
		admin := c.Admin()
		for operations, answered := 1, false; !answered; operations++ {
			c.must(client.Exec(insert("first") + ", ('second')"))
			done := make(chan error)
			time.AfterFunc(time.Millisecond, func() {
				ctx, cancel := context.WithTimeout(context.Background(), time.Second)
				defer cancel()
				done <- admin.control(ctx, "set", "sql.max_rows=1")
			})
			n.DieWithin(operations, true)
			answered = <-done == nil
			n.Start()
			c.Eventually("higher limit", func() bool { return admin.Control("set", "sql.max_rows=1000") == nil })
			rows, err := client.Query("select count(*) from t")
			if c.must(err); rows[0][0] != int64(2*operations) {
				c.Fatalf("after a power failure at operation %d there are %v rows, want %d", operations, rows[0][0], 2*operations)
			}
		}
	})
}
