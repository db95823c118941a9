package whole

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/driver"
)

// rows returns the number of rows that a client reads.
func (c *Client) rows(r driver.Request) (count int, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	r.SQL = "select count(*) from t"
	results, err := c.execute(ctx, r)
	if err != nil {
		return 0, err
	}
	_, err = fmt.Sscan(fmt.Sprint(results[0].rows[0][0]), &count)
	return count, err
}

// fill inserts rows in separate requests.
func (c *Cluster) fill(client *Client, rows int) {
	c.Helper()
	for range rows {
		c.must(client.Exec("insert into t(name) values('x')"))
	}
}

// regains proves that a node whose disk has returned to an older state returns no old rows to reads with a maximum
// staleness, is not ready before it has caught up, and catches up soon.
func (c *Cluster) regains(n *Node, want int) {
	c.Helper()
	client := c.ClientWith(driver.Config{Level: driver.LevelLocal, MaxStaleness: time.Second}, n.number)
	defer client.Close()
	begun := time.Now()
	for {
		ready := client.control(context.Background(), "health")
		count, err := client.rows(driver.Request{Level: driver.LevelLocal})
		switch {
		case err == nil && count != want:
			c.Errorf("%v after %v: a read with a maximum staleness of 1 s returns %d of %d rows", n, time.Since(begun), count, want)
			return
		case err == nil && ready == nil:
			return
		case time.Since(begun) > 10*time.Second:
			c.Errorf("%v has not caught up after %v: health %v, read %v", n, time.Since(begun), ready, err)
			return
		}
		time.Sleep(10 * time.Millisecond)
	}
}

// The disk of a node, or a part of it, returns to an older state. The node catches up, and the cluster can then
// continue without the node that was intact all the time.
func TestOldDisk(t *testing.T) {
	for _, test := range []struct {
		name  string
		leads bool
		parts []string
	}{
		{"follower", false, []string{"wal", "db"}}, {"leader", true, []string{"wal", "db"}},
		{"log of a follower", false, []string{"wal"}}, {"database of a follower", false, []string{"db"}},
	} {
		t.Run(test.name, func(t *testing.T) {
			Run(t, Options{}, func(c *Cluster) {
				n := c.Follower()
				if test.leads {
					n = c.Leader()
				}
				image := n.Image()
				client := c.Client()
				defer client.Close()
				c.fill(client, 30)
				n.Kill()
				c.Leader()
				c.fill(client, 1)
				for _, part := range test.parts {
					path := filepath.Join(n.Dir(), part)
					c.must(errors.Join(os.RemoveAll(path), os.CopyFS(path, os.DirFS(filepath.Join(image, part)))))
				}
				n.Start()
				c.regains(n, 31)
				sound := fmt.Sprint(c.Node(6 - n.number - c.Leader().number).db.ID())
				if c.Leader() == n {
					sound = fmt.Sprint(c.Follower().db.ID())
				}
				c.must(client.Control("demote", sound))
				c.fill(client, 1)
				c.must(client.Control("promote", sound))
			})
		})
	}
}

// The disk of the first node returns to its state before other nodes joined. The node is the only voter in that
// configuration and leads alone until the others reach it. Then it follows them.
func TestOldDiskOfTheOnlyVoter(t *testing.T) {
	for name, restarts := range map[string]int{"leads in the term of the others": 1, "leads in a later term": 3} {
		t.Run(name, func(t *testing.T) {
			Run(t, Options{Nodes: 1}, func(c *Cluster) {
				founder := c.Node(1)
				image := founder.Image()
				c.AddNode().Start()
				c.AddNode().Start()
				c.Eventually("cluster of three voters", func() bool { return len(founder.db.Status().Raft.Configuration.Voters) == 3 })
				client := c.Client(2, 3)
				defer client.Close()
				c.fill(client, 10)
				founder.Kill()
				c.Leader()
				c.fill(client, 20)
				founder.Revert(image)
				c.Network.Cut(Apart(1), 0)
				for range restarts - 1 {
					founder.Start()
					founder.Kill()
				}
				founder.Start()
				c.Network.Heal()
				c.Eventually("end of the second leader", func() bool { return len(founder.db.Status().Raft.Configuration.Voters) == 3 })
				c.regains(founder, 30)
				c.fill(client, 1)
			})
		})
	}
}
