package whole

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/offline"
)

// TestRecover proves that after the loss of a majority, a cluster can be recovered from the copy whose log contains all
// acknowledged writes, although its database is quarantined. Open sessions can continue to write.
func TestRecover(t *testing.T) {
	Run(t, Options{Seed: 1}, func(c *Cluster) {
		client := c.Client()
		work := func() {
			for _, kind := range allKinds {
				if err := client.Do(kind, patience); err != nil {
					c.Errorf("%s: %v", kind, err)
				}
			}
		}
		work()
		behind := c.Follower()
		behind.Kill()
		work()
		ahead, lost := c.Follower(), c.Leader()
		ahead.Kill()
		lost.Kill()
		lost.Retire()
		c.must(os.WriteFile(filepath.Join(ahead.Dir(), "quarantine"), []byte("differs\n"), 0o600))

		var copies []offline.Copy
		for _, n := range []*Node{behind, ahead} {
			found, err := offline.Survey(n.Dir())
			c.must(err)
			copies = append(copies, found)
		}
		choice, err := offline.Choose(copies)
		c.must(err)
		_, err = offline.Recover(choice)
		c.must(err)
		survivor, other := ahead, behind
		if choice.Dir == behind.Dir() {
			survivor, other = behind, ahead
		}
		other.Retire()
		survivor.Start()
		for range 2 {
			c.AddNode().Start()
		}
		work()
	})
}

// recoverAlone makes a stopped node the only member of a new epoch.
func (n *Node) recoverAlone() {
	found, err := offline.Survey(n.Dir())
	n.cluster.must(err)
	choice, err := offline.Choose([]offline.Copy{found})
	n.cluster.must(err)
	_, err = offline.Recover(choice)
	n.cluster.must(err)
}

func (c *Cluster) awaitLeftBehind(n *Node) {
	c.Helper()
	c.awaitRemoval(n)
	if !c.hasLogged(fmt.Sprintf(`recovered without it" node=%d `, n.number)) {
		c.Errorf("%v has not logged why it stops", n)
	}
}

// Nodes that a recovery has left behind stop, wherever they find the recovered cluster.
func TestLeftBehindStops(t *testing.T) {
	for name, test := range map[string]func(c *Cluster, survivor *Node){
		"a majority returns": func(c *Cluster, survivor *Node) {
			c.Node(1).Start()
			c.Node(2).Start()
			c.Leader()
			survivor.Start()
			c.awaitLeftBehind(c.Node(2))
		},
		"the survivor has moved": func(c *Cluster, survivor *Node) {
			survivor.Move()
			survivor.Start()
			c.Node(1).Configure(func(config *db.Config) { config.Join = []string{survivor.Address()} })
			c.Node(1).Start()
		},
		"a new node has an old address": func(c *Cluster, survivor *Node) {
			survivor.Move()
			survivor.Start()
			c.must(os.RemoveAll(c.Node(2).Dir()))
			c.Node(2).Start()
			c.Node(1).Start()
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			Start(t, Options{}, func(c *Cluster) {
				for _, n := range c.nodes {
					n.Kill()
				}
				c.Node(3).recoverAlone()
				test(c, c.Node(3))
				c.awaitLeftBehind(c.Node(1))
				c.awaitReady()
			})
		})
	}
}

// Neither a recovered copy of a voter nor a recovered learner stops a cluster, even during elections and restarts.
func TestDrillStopsNobody(t *testing.T) {
	t.Parallel()
	Start(t, Options{Nodes: 4, Learners: 1}, func(c *Cluster) {
		voters := c.nodes[:3]
		drills := []*Node{c.Node(3).Clone(), c.Node(4)}
		c.Node(4).Stop()
		for _, n := range voters {
			n.Configure(func(config *db.Config) { config.Join = nil })
		}
		for _, n := range drills {
			n.recoverAlone()
			n.Start() // with the addresses of all running nodes
		}
		for _, n := range voters {
			n.Kill()
			time.Sleep(2 * time.Second)
			n.Start()
			time.Sleep(10 * time.Second)
		}
		c.awaitReady()
		if !c.hasLogged("was left behind") {
			c.Error("the nodes have not met")
		}
	})
}

// A removed voter serves nothing after a restart, although no member can tell it. A recovery makes it usable again.
func TestRemovalIsStored(t *testing.T) {
	t.Parallel()
	Start(t, Options{}, func(c *Cluster) {
		n := c.Follower()
		n.Exec("create table t(x)")
		c.must(c.Client(c.Leader().number).Control("remove", n.db.Name()))
		c.Eventually("the stop", func() bool { return errors.Is(n.db.Err(), db.ErrRemoved) })
		for _, each := range c.nodes {
			each.Stop()
		}
		n.Start()
		if _, err := n.Query(driver.LevelLocal, "select * from t"); err == nil || !errors.Is(n.db.Err(), db.ErrRemoved) {
			c.Errorf("a read returns %v, and the node reports %v", err, n.db.Err())
		}
		n.Stop()
		n.recoverAlone()
		n.Start()
		n.Exec("insert into t values(1)")
	})
}

func TestRecoverWithoutLog(t *testing.T) {
	t.Parallel()
	Run(t, Options{Databases: []string{"shop"}}, func(c *Cluster) {
		client := c.Client()
		c.must(client.Do(allKinds[0], patience))
		time.Sleep(time.Second)
		for _, n := range c.nodes {
			n.Stop()
			c.must(os.RemoveAll(filepath.Join(n.Dir(), "wal")))
		}
		c.Node(2).Retire()
		c.Node(3).Retire()
		link := filepath.Join(c.Node(1).Dir(), "wal")
		c.must(os.Symlink(filepath.Join(c.TempDir(), "unmounted"), link))
		found, err := offline.Survey(c.Node(1).Dir())
		if c.must(err); found.LacksLog || !strings.Contains(fmt.Sprint(found.Unusable), "mount its volume") {
			c.Errorf("a link to a missing volume counts as a lost log: %v", found.Unusable)
		}
		c.must(os.Remove(link))
		c.Node(1).recoverAlone()
		c.Node(1).Start()
		for range 2 {
			c.AddNode().Start()
		}
		c.must(client.Do(allKinds[0], patience))
	})
}
