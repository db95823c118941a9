package whole

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/raft"
)

// loseDisk kills a node, and returns its id and what was on its disk. Its next start joins with the same name and address.
func (n *Node) loseDisk() (id raft.ID, image string) {
	c := n.cluster
	id = n.db.ID()
	n.Kill()
	image = n.Image()
	c.must(os.RemoveAll(n.Dir()))
	c.History.Note("fault", "%v gets an empty disk", n)
	n.Configure(func(config *db.Config) {
		config.Token, config.Settings, config.Join = c.token, nil, nil
		for _, other := range c.running() {
			config.Join = append(config.Join, other.Address())
		}
	})
	return id, image
}

// awaitReady waits as an orchestrator does.
func (c *Cluster) awaitReady() {
	c.Until("all nodes ready", func() (err error) {
		for _, n := range c.running() {
			err = errors.Join(err, n.db.Ready(c.Context(), time.Second))
		}
		return err
	})
}

const longestPartition = 2 * time.Second

// disturb causes an election or a partition, which ends by itself.
func (c *Cluster) disturb() {
	switch c.random.IntN(4) {
	case 0:
		n := c.Leader()
		n.CutPower()
		n.Start()
	case 1:
		c.Network.Cut(Apart(c.Leader().number), 0)
	case 2:
		c.Network.Cut(Apart(c.anyNode().number), 0)
	}
	time.AfterFunc(time.Duration(c.random.Int64N(int64(longestPartition))), c.Network.Heal)
}

// TestSuccession replaces disks during elections and partitions, and brings the old ones back. As soon as all nodes are
// ready, exactly they are the voters, and the next disk may be lost.
func TestSuccession(t *testing.T) {
	for seed := *firstSeed; seed < *firstSeed+sized(1, *seedCount); seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			Run(t, Options{Seed: seed, Explain: *explain}, func(c *Cluster) {
				client := c.Client()
				stop := c.Crowd(1, func(_ int, client *Client) {
					_ = client.Do(kindSingle, 5*time.Second) // the Ledger judges the outcome
					time.Sleep(100 * time.Millisecond)
				})
				defer stop()
				for range 2 {
					c.replaceDisk(c.anyNode())
					c.Until("a write", func() error { return client.Do(kindSingle, 5*time.Second) })
				}
				time.Sleep(longestPartition) // the comparison of the nodes needs a partition that lasts
			})
		})
	}
}

func (c *Cluster) replaceDisk(n *Node) {
	old, image := n.loseDisk()
	c.disturb()
	n.Start()
	c.pause(1500 * time.Millisecond)
	if c.random.IntN(4) == 0 { // perhaps before it has the vote
		n.loseDisk()
		n.Start()
	}
	c.disturb()
	c.awaitReady()
	var want []raft.ID
	for _, n := range c.running() {
		want = append(want, n.db.ID())
	}
	slices.Sort(want)
	check := func(when string) {
		if got := c.Leader().db.Status().Raft.Configuration; got.Joint() || !slices.Equal(got.Voters, want) || got.Member(old) {
			c.Fatalf("%s, the configuration is %+v, want the voters %v", when, got, want)
		}
	}
	check("when all nodes are ready")

	c.disturb()
	ghost := c.AddNode()
	ghost.Revert(image)
	ghost.Start()
	c.Eventually("the end of the predecessor", func() bool { return errors.Is(ghost.db.Err(), db.ErrRemoved) })
	ghost.Retire()
	c.awaitReady()
	check("after the return of the old disk")
}

// A predecessor that returns in time keeps its vote, even if only a follower can reach it.
func TestLivingPredecessorStays(t *testing.T) {
	t.Parallel()
	Start(t, Options{}, func(c *Cluster) {
		n, leader, ghost := c.Follower(), c.Leader(), c.AddNode()
		old, image := n.loseDisk()
		c.Network.Cut(func(from, to int) bool {
			return Between(ghost.number, leader.number)(from, to) || Between(leader.number, ghost.number)(from, to)
		}, 0)
		ghost.Revert(image)
		ghost.Start()
		n.Start()
		time.Sleep(10 * time.Second)
		if got := leader.db.Status().Raft.Configuration; !got.Voter(old) || got.Voter(n.db.ID()) {
			c.Errorf("the configuration is %+v", got)
		}
		if err := n.db.Ready(c.Context(), time.Second); err == nil || !strings.Contains(err.Error(), "predecessor") {
			c.Errorf("the successor reports %v", err)
		}
		ghost.Retire()
		c.awaitReady()

		// Scripts for earlier releases remove the predecessor themselves.
		admin, name := c.Admin(), n.db.Name()
		c.must(admin.Control("remove", fmt.Sprint(uint64(old))))
		c.must(admin.Control("replace", name+"-old", name))
		if admin.Control("remove", "other-old") == nil {
			c.Error("a node that has never existed was removed")
		}
	})
}

// Machines with the same path for their data have the same default name, so all but one get a number.
func TestSuccessionWithNumberedName(t *testing.T) {
	t.Parallel()
	Start(t, Options{Configure: func(_ int, config *db.Config) { config.DefaultName = "data" }}, func(c *Cluster) {
		n := c.Node(3)
		old, _ := n.loseDisk()
		n.Start()
		c.awaitReady()
		got := c.Leader().db.Status().Raft.Configuration
		if got.Member(old) || !got.Voter(n.db.ID()) || n.db.Name() != "data-3" {
			c.Errorf("the name is %s, and the configuration %+v", n.db.Name(), got)
		}
	})
}

// A learner that was promoted still has its flag when it loses its disk. The cluster then lacks a voter.
func TestLearnerAfterVoterIsNotReady(t *testing.T) {
	t.Parallel()
	Start(t, Options{}, func(c *Cluster) {
		n := c.Follower()
		old, _ := n.loseDisk()
		n.learner = true
		n.Start()
		time.Sleep(5 * time.Second)
		want := fmt.Sprintf("`rsqld replace %d %d`", old, n.db.ID())
		if err := n.db.Ready(c.Context(), time.Second); err == nil || !strings.Contains(err.Error(), want) {
			c.Errorf("the learner reports %v, want %s", err, want)
		}
		_, err := c.Leader().Control("replace", fmt.Sprint(uint64(old)), fmt.Sprint(uint64(n.db.ID())))
		c.must(err)
		c.awaitReady()
	})
}
