package whole

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/driver"
)

// TestEachNodeLacksAnotherFile proves that three nodes heal if none has all databases.
func TestEachNodeLacksAnotherFile(t *testing.T) {
	t.Parallel()
	names := []string{"a", "b", "c"}
	Run(t, Options{Databases: names}, func(c *Cluster) {
		var ids []uint64
		for i, name := range names {
			c.must(c.ClientWith(driver.Config{Database: name}).Do(kindSingle, patience))
			ids = append(ids, c.Node(i+1).DatabaseID(name))
		}
		for i, n := range c.Nodes() {
			n.Stop()
			n.Damage(Deleted, ids[i], 0, "")
		}
		for _, n := range c.Nodes() {
			n.Start()
		}
		for _, name := range names {
			c.must(c.ClientWith(driver.Config{Database: name}).Do(kindSingle, patience))
			for _, n := range c.Nodes() {
				n.DatabaseID(name)
			}
		}
	})
}

// TestOlderFileOfSoleNode proves that a node without peers gives a file the entries that it lacks before it serves it.
func TestOlderFileOfSoleNode(t *testing.T) {
	t.Parallel()
	Run(t, Options{Nodes: 1, Databases: []string{"a"}}, func(c *Cluster) {
		n, client := c.Node(1), c.ClientWith(driver.Config{Database: "a"})
		id, image := n.DatabaseID("a"), n.Image()
		c.must(errors.Join(client.Do(kindTransaction, patience), client.Do(kindSingle, patience)))
		n.Stop()
		n.Damage(Older, id, 0, image)
		n.Start()
		c.must(client.Do(kindLatest, patience))
	})
}

// TestLostDatabase proves that a database of which no node has an intact copy fails alone, with an error that names the remedy, and
// that a restore replaces it and keeps its users.
func TestLostDatabase(t *testing.T) {
	t.Parallel()
	for _, nodes := range []int{1, 3} {
		t.Run(fmt.Sprint(nodes), func(t *testing.T) {
			t.Parallel()
			Run(t, Options{Nodes: nodes, Databases: []string{"a", "b"}}, func(c *Cluster) {
				client, neighbour := c.ClientWith(driver.Config{Database: "a"}), c.ClientWith(driver.Config{Database: "b"})
				c.must(errors.Join(client.Do(kindSingle, patience), c.Admin().Control("user", "add", "shop", "database=a")))
				backup, err := client.Backup()
				c.must(err)
				loseEverywhere(c, "a")
				c.must(errors.Join(neighbour.Do(kindTransaction, patience), neighbour.Do(kindLatest, patience)))
				for _, sql := range []string{"select count(*) from t", insert("refused")} {
					ctx, cancel := context.WithTimeout(c.Context(), patience)
					_, err := collect(client.Conn().Execute(ctx, driver.Request{SQL: sql}))
					if cancel(); !strings.Contains(fmt.Sprint(err), "rsqld restore --database a") {
						c.Errorf("%s: %v", sql, err)
					}
				}
				c.must(errors.Join(client.Restore(backup, nil), client.Do(kindLatest, patience)))
				if err := c.Admin().Control("user", "remove", "shop"); err != nil {
					c.Errorf("the user was not kept: %v", err)
				}
			})
		})
	}
}

func loseEverywhere(c *Cluster, name string) {
	id := c.Leader().DatabaseID(name)
	for _, n := range c.Nodes() {
		n.DatabaseID(name)
	}
	for _, n := range c.Nodes() {
		n.Stop()
		n.Damage(Truncated, id, 0, "")
	}
	for _, n := range c.Nodes() {
		n.Start()
	}
	time.Sleep(5 * time.Second)
}

// TestPowerFailsWithinRepair proves that a repair continues after a power failure before any of its operations on files.
func TestPowerFailsWithinRepair(t *testing.T) {
	t.Parallel()
	for _, how := range []Damage{Deleted, Older} {
		t.Run(string(how), func(t *testing.T) {
			t.Parallel()
			Run(t, Options{Databases: []string{"a"}}, func(c *Cluster) {
				client := c.ClientWith(driver.Config{Database: "a"})
				for operations := 1; operations < 60; operations += sized(30, 2) {
					n := c.Follower()
					id, image := n.DatabaseID("a"), n.Image()
					c.must(client.Do(kindTransaction, patience))
					n.DatabaseID("a")
					n.Stop()
					n.Damage(how, id, 0, image)
					c.must(client.Do(kindSingle, patience))
					n.Start()
					n.DieWithin(operations, true)
					n.Start()
					n.DatabaseID("a")
				}
			})
		})
	}
}

// TestRestoreAsksAgain proves that a restore does not empty a database that has become intact since it was given up.
func TestRestoreAsksAgain(t *testing.T) {
	t.Parallel()
	Run(t, Options{Nodes: 1, Databases: []string{"a"}}, func(c *Cluster) {
		n, client := c.Node(1), c.ClientWith(driver.Config{Database: "a"})
		backup, err := client.Backup()
		c.must(errors.Join(err, client.Do(kindSingle, patience)))
		id, image := n.DatabaseID("a"), n.Image()
		loseEverywhere(c, "a")
		if _, err := client.Query("select * from t"); err == nil {
			c.Error("the database is not lost")
		}
		time.Sleep(200 * time.Second) // the attempts are now far apart
		n.Damage(Older, id, 0, image)
		_, err = client.Upload(backup, 0)
		c.must(errors.Join(err, client.Do(kindLatest, patience), client.Restore(backup, nil)))
	})
}
