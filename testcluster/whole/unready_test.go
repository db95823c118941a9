package whole

import (
	"errors"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/driver"
)

// expectVersion checks the value that a client reads.
func (c *Cluster) expectVersion(who string, client *Client, want int64) {
	c.Helper()
	if rows, err := client.Query("SELECT n FROM version"); err != nil || rows[0][0] != want {
		c.Errorf("%s reads %v, %v, want %d", who, rows, err, want)
	}
}

// Readers with default options leave a minority of two nodes, from their first read on.
func TestReadersLeaveMinority(t *testing.T) {
	t.Parallel()
	Start(t, Options{Nodes: 5}, func(c *Cluster) {
		c.must(c.Client(1).Exec("CREATE TABLE version AS SELECT 1 AS n"))
		idle, snapshot := c.Client(1, 2, 3), c.Client(1)
		c.Network.Cut(Apart(1, 2), 0)
		time.Sleep(3 * time.Second)
		c.must(c.Client(3).Exec("UPDATE version SET n = 2"))
		time.Sleep(time.Second)

		c.expectVersion("an idle session", idle, 2)
		c.expectVersion("a new session", c.Client(1, 2, 3), 2)
		c.must(snapshot.conn.BeginTransaction(c.Context(), driver.TxOptions{ReadOnly: true}))
		c.expectVersion("a read-only transaction", snapshot, 2)
		staying := driver.Config{NoDiscovery: true, Level: driver.LevelSession}
		c.expectVersion("a session with discover=false", c.ClientWith(staying, 1), 1)
		c.expectVersion("a local reader of one node", c.ClientWith(driver.Config{Level: driver.LevelLocal}, 1), 1)
	})
}

// Without a ready node, reads at level session continue unless they have a max_staleness. They leave when the others are back.
func TestReadersWithoutReadyNode(t *testing.T) {
	t.Parallel()
	Start(t, Options{Nodes: 3}, func(c *Cluster) {
		reader := c.ClientWith(driver.Config{Level: driver.LevelSession}, 1, 2, 3)
		bounded := c.ClientWith(driver.Config{MaxStaleness: time.Second}, 1)
		c.must(reader.Exec("CREATE TABLE version AS SELECT 1 AS n"))
		time.Sleep(time.Second) // all nodes apply it
		c.Network.Cut(Apart(1), 0)
		c.Node(2).Stop()
		time.Sleep(3 * time.Second)
		for i := range 20 {
			begun := time.Now()
			c.expectVersion("during the outage, a session", reader, 1)
			if took := time.Since(begun); i > 0 && took > 50*time.Millisecond || reader.conn.Node() != 1 {
				c.Errorf("read %d took %v at node %d", i, took, reader.conn.Node())
			}
			time.Sleep(time.Second / 2)
		}
		if _, err := bounded.Query("SELECT n FROM version"); !errors.Is(err, driver.ErrStale) {
			c.Errorf("with max_staleness: %v", err)
		}
		c.Node(2).Start()
		c.Eventually("a read at the majority", func() bool {
			c.expectVersion("a session", reader, 1)
			return reader.conn.Node() != 1
		})
	})
}
