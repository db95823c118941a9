package whole

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/driver"
)

// insertNamed inserts rows with one name in separate requests.
func (c *Cluster) insertNamed(name string, rows int) {
	c.Helper()
	client := c.Client(c.Leader().number)
	defer client.Close()
	for range rows {
		c.must(client.Exec(fmt.Sprintf("insert into t values('%s')", name)))
	}
}

// countNames returns the numbers of the rows "after" and of all rows.
func (n *Node) countNames(level driver.Level) (string, error) {
	rows, err := n.Query(level, "select count(*) filter (where name = 'after'), count(*) from t")
	return fmt.Sprint(rows), err
}

// revertAll kills all nodes and returns each to its image.
func (c *Cluster) revertAll(images map[*Node]string) {
	for _, n := range c.nodes {
		n.Kill()
		n.Revert(images[n])
	}
}

// awaitOneHistory waits without a write until all nodes are ready and have the rows of the leader, and counts these.
func (c *Cluster) awaitOneHistory() (counts string) {
	c.Helper()
	c.Until("one history", func() (err error) {
		time.Sleep(time.Second)
		if counts, err = c.Leader().countNames(driver.LevelStrong); err != nil {
			return err
		}
		for _, n := range c.nodes {
			_, unready := n.Control("health")
			if got, err := n.countNames(driver.LevelLocal); got != counts || unready != nil {
				return fmt.Errorf("%v counts %s instead of %s: %v, %v", n, got, counts, err, unready)
			}
		}
		return nil
	})
	return counts
}

// Two nodes elect a leader for a term of which the third has entries from before all returned to their images.
func TestTermIsUsedTwice(t *testing.T) {
	t.Parallel()
	for name, after := range map[string]int{"the leader has fewer": 2, "the leader has more": 40} {
		t.Run(name, func(t *testing.T) {
			Start(t, Options{}, func(c *Cluster) {
				late := c.Node(3)
				late.Exec("create table t(name)")
				time.Sleep(time.Second)
				images := map[*Node]string{c.Node(1): c.Node(1).Image(), c.Node(2): c.Node(2).Image()}
				c.Transfer()
				c.insertNamed("before", 20)
				c.must(c.Admin().Control("database", "create", "late"))
				time.Sleep(time.Second)
				images[late] = late.Image()
				c.revertAll(images)
				c.Node(1).Start()
				c.Node(2).Start()
				c.insertNamed("after", after)
				late.Start()
				want := fmt.Sprintf("[[%d %[1]d]]", after)
				if got, err := late.countNames(driver.LevelLinearizable); err == nil && got != want {
					c.Errorf("a linearizable read counts %s, want %s", got, want)
				}
				if got := c.awaitOneHistory(); got != want || !c.hasLogged(forkText) {
					c.Errorf("the nodes count %s instead of %s, or none has logged the second history", got, want)
				}
				c.awaitIncidents("abandoned_writes")
				for _, name := range []string{"default.sqlite", "late.sqlite"} {
					_, err := os.Stat(filepath.Join(late.Dir(), "replaced", name))
					c.must(err)
				}
			})
		})
	}
}

// All nodes return to images of different moments and start in any order. Later writes stay.
func TestAllDisksReturn(t *testing.T) {
	t.Parallel()
	for seed := *firstSeed; seed < *firstSeed+sized(3, *seedCount); seed++ {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			Start(t, Options{Seed: seed, Explain: *explain}, func(c *Cluster) {
				c.Leader().Exec("create table t(name)")
				time.Sleep(time.Second)
				images := make(map[*Node]string)
				for _, i := range c.random.Perm(len(c.nodes)) {
					for range c.random.IntN(3) {
						c.Transfer()
					}
					c.insertNamed("before", c.random.IntN(20))
					images[c.nodes[i]] = c.nodes[i].Image()
				}
				c.revertAll(images)
				order, after := c.random.Perm(len(c.nodes)), 1+c.random.IntN(20)
				c.nodes[order[0]].Start()
				c.pause(time.Second)
				c.nodes[order[1]].Start()
				c.insertNamed("after", after)
				if c.random.IntN(4) == 0 {
					c.Transfer()
				}
				want, err := c.Leader().countNames(driver.LevelStrong)
				c.must(err)
				c.nodes[order[2]].Start()
				if got := c.awaitOneHistory(); got != want {
					c.Fatalf("the nodes count %s, want %s", got, want)
				}
				c.Transfer()
				if got := c.awaitOneHistory(); got != want {
					c.Errorf("with another leader the nodes count %s, want %s", got, want)
				}
			})
		})
	}
}
