package whole

import (
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/control"
	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/raft"
)

// joinLearner returns a permanent learner that has just been admitted.
func (c *Cluster) joinLearner() *Node {
	n := c.AddNode()
	n.learner = true
	n.Start()
	return n
}

func (c *Cluster) isMember(id raft.ID) bool {
	return slices.ContainsFunc(c.Leader().db.Members(), func(m db.Member) bool { return m.ID == id })
}

// expectRemoval starts a node that was removed while it was down.
func (c *Cluster) expectRemoval(n *Node) {
	c.Helper()
	n.Start()
	time.Sleep(3 * time.Second)
	if err := n.db.Err(); !errors.Is(err, db.ErrRemoved) {
		c.Fatalf("%v has not learned of its removal: %v", n, err)
	}
	n.Retire()
}

// The program of an embedded learner keeps running, and must not keep reading.
func TestRemovedLearnerStopsServing(t *testing.T) {
	t.Parallel()
	Start(t, Options{Nodes: 2, Learners: 1}, func(c *Cluster) {
		n := c.Node(2)
		n.Exec("create table t as select 1 as x")
		n.Stop()
		c.must(c.Client(1).Control("remove", "n2"))
		c.Network.Cut(Apart(2), 0)
		n.Start()
		embedded, err := n.db.ConnectorWith(driver.Config{Level: driver.LevelLocal})
		c.must(err)
		pool := sql.OpenDB(embedded)
		defer pool.Close()
		remote := c.ClientWith(driver.Config{Level: driver.LevelLocal, NoDiscovery: true}, 2)
		const query = "select x from t"
		c.must(errors.Join(pool.QueryRow(query).Scan(new(int)), remote.Exec(query)))

		c.Network.Heal()
		time.Sleep(3 * time.Second)
		if err := pool.QueryRow(query).Scan(new(int)); !strings.Contains(fmt.Sprint(err), "was removed") {
			c.Errorf("the embedded pool reports %v", err)
		}
		if remote.Exec(query) == nil {
			c.Error("a remote session still reads")
		}
		n.Stop()
		c.expectRemoval(n)
	})
}

func TestLearnerWithoutLogLearnsOfRemoval(t *testing.T) {
	t.Parallel()
	Start(t, Options{Nodes: 1}, func(c *Cluster) {
		n := c.joinLearner()
		if got := n.db.Status().Raft.Configuration; got.Member(2) {
			c.Fatalf("the learner already has the configuration %v", got)
		}
		n.Kill()
		c.must(c.Client(1).Control("remove", "n2"))
		c.expectRemoval(n)
	})
}

// More learners come and go than the consensus core can hold or remember.
func TestAbsentLearnersMakeRoom(t *testing.T) {
	long(t)
	Start(t, Options{Nodes: 4, Learners: 1}, func(c *Cluster) {
		for range raft.MaxMembers + 2 {
			c.joinLearner().Kill()
			if count := len(c.Leader().db.Members()); count > raft.MaxMembers {
				c.Fatalf("the cluster lists %d members", count)
			}
		}
		voter := c.Follower()
		voter.loseDisk()
		voter.Start()
		c.Eventually("the vote", func() bool { return voter.db.Status().Role() == control.Follower })
		for id := raft.ID(4); id <= 70; id++ {
			if want := id == 4 || id > 11; c.isMember(id) != want { // seven nodes have needed a place
				c.Errorf("node %d is a member: %v", id, !want)
			}
		}
		c.must(c.Client(1).Control("set", "cluster.remove_learners_after=1s"))
		c.Eventually("the removal of all", func() bool { return len(c.Leader().db.Members()) == 4 })
		c.expectRemoval(c.Node(5))

		leader := c.Leader()
		id := leader.db.ID()
		c.must(c.Client(leader.number).Control("remove", fmt.Sprint(uint64(id))))
		c.Eventually("the removal of a leader with a low id", func() bool { return !c.isMember(id) })
	})
}

func TestAbsentLearnerYieldsItsName(t *testing.T) {
	t.Parallel()
	Start(t, Options{Nodes: 2, Learners: 1}, func(c *Cluster) {
		n := c.AddNode()
		n.Configure(func(config *db.Config) { config.Name, config.Learner = "n2", true })
		if n.Open() == nil {
			c.Fatal("a new node has taken the name of a running one")
		}
		c.Node(2).Kill()
		time.Sleep(time.Second)
		n.Start()
		if members := c.Leader().db.Members(); len(members) != 2 || members[1].ID != 3 || members[1].Name != "n2" {
			c.Errorf("the members are %v", members)
		}
	})
}

func TestRemoveLearnersAfter(t *testing.T) {
	t.Parallel()
	Start(t, Options{Nodes: 6, Learners: 3}, func(c *Cluster) {
		leader, gone, returning, distant := c.Leader(), c.Node(4), c.Node(5), c.Node(6)
		c.must(c.Admin().Control("set", "cluster.remove_learners_after=10s"))
		c.Network.Cut(func(from, to int) bool {
			return touching(leader.number)(from, to) && touching(distant.number)(from, to)
		}, 0)
		c.Follower().Stop()
		gone.Stop()
		returning.Stop()
		time.Sleep(8 * time.Second)
		returning.Start()
		time.Sleep(time.Second)
		returning.Stop()
		if !c.isMember(4) {
			c.Error("a learner was removed before its time")
		}
		time.Sleep(8 * time.Second)
		if members := leader.db.Members(); len(members) != 5 || c.isMember(4) {
			c.Errorf("the members are %v, want all but node 4", members)
		}
		c.expectRemoval(gone)
	})
}

func TestOutageRemovesNoLearner(t *testing.T) {
	t.Parallel()
	Start(t, Options{Nodes: 4, Learners: 1}, func(c *Cluster) {
		c.must(c.Admin().Control("set", "cluster.remove_learners_after=10s"))
		c.Node(4).Stop()
		time.Sleep(3 * time.Second)
		c.Network.Cut(func(int, int) bool { return true }, 0)
		time.Sleep(15 * time.Second)
		c.Network.Heal()
		c.Leader()
		time.Sleep(8 * time.Second)
		if !c.isMember(4) {
			c.Error("the time without a leader has counted")
		}
	})
}

func TestAdministrationWithAbsentLearner(t *testing.T) {
	t.Parallel()
	Start(t, Options{Nodes: 2, Learners: 1}, func(c *Cluster) {
		c.Node(2).Stop()
		c.restartAll()
		admin := c.Client(c.Leader().number)
		c.must(admin.Control("upgrade", "back"))
		c.must(admin.Control("upgrade"))
		for _, after := range []string{"off", "1h"} {
			c.must(admin.Control("set", "cluster.remove_learners_after="+after))
			hashes, err := control.New(admin.Conn().Control).Verify(c.Context())
			c.must(err)
			fails := slices.ContainsFunc(hashes, func(h control.NodeHash) bool { return !h.IsEqual() })
			if warnings := c.warningsAt(c.Node(1)); fails != (after == "off") || fails != (warnings != "") {
				c.Errorf("with %s, the hashes are %v, and the warnings %q", after, hashes, warnings)
			}
		}
		c.Node(2).Start()
		c.awaitReady()
	})
}

// The expiry of a learner waits for an idle transaction, and does not hold up a node that joins meanwhile.
func TestExpiryEndsNoTransaction(t *testing.T) {
	t.Parallel()
	Start(t, Options{Nodes: 3, Learners: 2}, func(c *Cluster) {
		writer := c.Client(1)
		c.must(writer.Control("set", "cluster.remove_learners_after=2s", "sql.transaction_time=2s"))
		pauseBeside := func(lost *Node) {
			c.must(writer.Exec("begin immediate; create table if not exists t(x); insert into t values(1)"))
			lost.Kill()
			time.Sleep(time.Minute)
		}
		pauseBeside(c.Node(2))
		c.must(writer.Exec("commit"))
		c.Eventually("the removal", func() bool { return !c.isMember(2) })

		pauseBeside(c.Node(3))
		began := time.Now()
		if c.joinLearner(); time.Since(began) > 2*time.Second {
			c.Errorf("a join takes %v", time.Since(began))
		}
	})
}
