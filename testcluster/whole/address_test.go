package whole

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/raft"
)

// awaitMembers waits until the leader knows exactly the members with some names, and the voters are those of some ids.
func (c *Cluster) awaitMembers(names string, voters ...raft.ID) {
	c.Helper()
	c.Until("the members", func() error {
		leader := c.Leader().db
		var got []string
		for _, m := range leader.Members() {
			got = append(got, m.Name)
		}
		if config := leader.Status().Raft.Configuration; strings.Join(got, " ") != names ||
			config.Joint() || !slices.Equal(config.Voters, voters) {
			return fmt.Errorf("they are %v with %+v, want %s with the voters %v", got, config, names, voters)
		}
		return nil
	})
}

func (c *Cluster) awaitRemoval(n *Node) {
	c.Helper()
	c.Eventually(fmt.Sprint("removal of ", n), func() bool { return errors.Is(n.db.Err(), db.ErrRemoved) })
	n.Retire()
}

func (c *Cluster) hasLogged(text string) bool { return strings.Contains(c.History.String(), text) }

func (n *Node) restartAs(name string) {
	if n.Up() {
		n.Stop()
	}
	n.Configure(func(config *db.Config) { config.Name = name })
	n.Start()
}

// A machine with the address of a member in its settings waits while that member runs, gets no vote while it is away,
// and is removed when it returns, also by another leader.
func TestCopiedSettings(t *testing.T) {
	for i, name := range []string{"n3", "other"} {
		for _, leader := range sized([]int{i + 1}, []int{1, 2}) {
			t.Run(fmt.Sprint(name, "/", leader), func(t *testing.T) {
				t.Parallel()
				Start(t, Options{}, func(c *Cluster) { c.copySettings(name, c.Node(leader)) })
			})
		}
	}
}

func (c *Cluster) copySettings(name string, leader *Node) {
	owner, copied := c.Node(3), c.AddNode()
	config := db.Machine{
		PacketConn: c.Network.open(copied.socket()),
		DialSocket: c.Network.Socket,
	}.Apply(db.Config{
		Data: c.TempDir(), Name: name, Advertise: owner.Address(), Token: c.token, Join: []string{c.Node(1).Address()},
	})
	brief, cancel := context.WithTimeout(c.Context(), 3*time.Second)
	defer cancel()
	if _, err := db.Open(brief, config); err == nil || !strings.Contains(err.Error(), "is still connected") {
		c.Fatalf("joining at the address of a running member: %v", err)
	}

	owner.Stop()
	copied.Configure(func(config *db.Config) { config.Name, config.Advertise = name, owner.Address() })
	copied.Start()
	time.Sleep(15 * time.Second)
	c.awaitMembers("n1 n2 n3-old "+name, 1, 2, 3)
	if err := copied.db.Ready(c.Context(), time.Second); err == nil || !strings.Contains(err.Error(), "--advertise") {
		c.Errorf("the node with the copied settings reports %v", err)
	}

	if c.Leader() != leader {
		c.must(c.Admin().Control("transfer", fmt.Sprint(leader.number)))
	}
	owner.Start()
	c.awaitMembers("n1 n2 n3", 1, 2, 3)
	c.awaitRemoval(copied)
	c.awaitReady()
}

// The old disk returns before the successor has caught up. Its node gets its name back.
func TestOldDiskReturnsInTime(t *testing.T) {
	t.Parallel()
	Start(t, Options{}, func(c *Cluster) {
		n := c.Node(3)
		_, image := n.loseDisk()
		n.Start()
		n.Kill()
		c.awaitMembers("n1 n2 n3-old n3", 1, 2, 3)
		n.Revert(image)
		n.Start()
		c.awaitMembers("n1 n2 n3", 1, 2, 3)
		c.awaitReady()
	})
}

// Neither a new node nor a spare gets a vote at an address where the leader does not reach it, except by hand.
func TestUnreachableAddressGetsNoVote(t *testing.T) {
	t.Parallel()
	Start(t, Options{}, func(c *Cluster) {
		n := c.AddNode()
		n.Configure(func(config *db.Config) { config.Advertise = "127.0.0.1:4099" })
		n.Start()
		time.Sleep(15 * time.Second)
		c.awaitMembers("n1 n2 n3 n4", 1, 2, 3)
		if err := n.db.Ready(c.Context(), time.Second); err == nil || !strings.Contains(err.Error(), "127.0.0.1:4099") {
			c.Errorf("the node reports %v", err)
		}
		c.must(c.Admin().Control("set", "cluster.target_voters=3", "cluster.replace_after=10s"))
		c.Node(3).Kill()
		time.Sleep(30 * time.Second)
		c.awaitMembers("n1 n2 n3 n4", 1, 2, 3)
		c.must(c.Admin().Control("replace", "n3", "n4"))
		c.awaitMembers("n1 n2 n4", 1, 2, 4)
	})
}

// The address alone identifies a predecessor, also for another leader. Scripts still know it by its former name.
func TestSuccessionWithAnotherName(t *testing.T) {
	t.Parallel()
	Start(t, Options{}, func(c *Cluster) {
		n := c.Node(3)
		n.loseDisk()
		n.restartAs("fresh")
		c.must(c.Admin().Control("transfer", "n2"))
		c.awaitMembers("n1 n2 fresh", 1, 2, 4)
		c.must(c.Admin().Control("remove", "n3"))

		n.loseDisk()
		n.learner = true
		n.restartAs("third")
		c.awaitMembers("n1 n2 fresh-old third", 1, 2, 4)
		c.Until("the replacement", func() error { return c.Admin().Control("replace", "fresh", "third") })
		c.awaitMembers("n1 n2 third", 1, 2, 5)
		if c.hasLogged("copies of one data directory") {
			c.Error("a replacement was logged as a copy")
		}
	})
}

// Voters that exchange their addresses stay, even if one is late and has a name like that of a predecessor.
func TestExchangedAddresses(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"n2", "db-old"} {
		Start(t, Options{}, func(c *Cluster) {
			late, early := c.Node(2), c.Node(3)
			late.restartAs(name)
			c.awaitMembers("n1 "+name+" n3", 1, 2, 3)
			if c.Admin().Control("remove", "db") == nil {
				c.Error("a member was found by a name that it has never had")
			}
			late.Stop()
			early.Stop()
			two, three := late.Image(), early.Image()
			late.Revert(three)
			early.Revert(two)
			late.restartAs("")
			time.Sleep(15 * time.Second)
			early.Start()
			c.awaitReady()
			c.awaitMembers("n1 "+name+" n3", 1, 2, 3)
		})
	}
}

// A member takes the name that it is started with as soon as that is free, and keeps it.
func TestRename(t *testing.T) {
	t.Parallel()
	Start(t, Options{}, func(c *Cluster) {
		c.Node(2).restartAs("db2")
		c.awaitMembers("n1 db2 n3", 1, 2, 3)
		c.Eventually("new name at node 3", func() bool { return c.Node(3).db.Members()[1].Name == "db2" })
		c.Node(2).restartAs("")
		c.Node(3).restartAs("db2")
		time.Sleep(5 * time.Second)
		c.awaitMembers("n1 db2 n3", 1, 2, 3)
		if two, three := c.Node(2).db.Name(), c.Node(3).db.Name(); two != "db2" || three != "n3" ||
			!c.hasLogged("another member has the name") {
			c.Errorf("the nodes call themselves %s and %s, or have not warned", two, three)
		}
		c.Node(2).restartAs("n2")
		c.awaitMembers("n1 n2 db2", 1, 2, 3)
	})
}
