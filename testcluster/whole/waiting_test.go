package whole

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/driver"
)

// holdWriteLock opens a transaction in default at node 1, for which all changes of the members wait.
func (c *Cluster) holdWriteLock() (release func()) {
	writer := c.Client(1)
	c.must(writer.Exec("begin immediate"))
	return func() { c.must(writer.Exec("commit")) }
}

// startWaiting starts a command at node 1, and returns when it waits. The channel receives its error.
func (c *Cluster) startWaiting(ctx context.Context, command string) <-chan error {
	c.Helper()
	client, words, result := c.Client(1), strings.Fields(command), make(chan error, 1)
	go func() { result <- client.control(ctx, words[0], words[1:]...) }()
	time.Sleep(200 * time.Millisecond)
	if len(result) > 0 {
		c.Fatalf("%s does not wait: %v", command, <-result)
	}
	return result
}

func (c *Cluster) expectFacts(want map[string]string) {
	c.Helper()
	if got := c.facts(); !maps.Equal(got, want) {
		c.Errorf("got %v, want %v", got, want)
	}
}

func (c *Cluster) expectRefusal(err error, says string) {
	c.Helper()
	if !strings.Contains(fmt.Sprint(err), says) {
		c.Errorf("got %v, want an error with %q", err, says)
	}
}

// Without n2, the quorum would need n3, which fails while the command waits: long before the wait ends, or at its end.
func TestVoterFailsWhileChangeWaits(t *testing.T) {
	t.Parallel()
	for _, command := range []string{"remove n2", "demote n2"} {
		for _, fail := range []func(*Node){(*Node).Kill, (*Node).CutPower, (*Node).Stop} {
			for _, pause := range []time.Duration{time.Second, 0} {
				Start(t, Options{}, func(c *Cluster) {
					before, release := c.facts(), c.holdWriteLock()
					result := c.startWaiting(c.Context(), command)
					fail(c.Node(3))
					time.Sleep(pause)
					release()
					c.expectRefusal(<-result, "not a majority")
					c.must(c.Client(1).Exec("create table t(x)"))
					c.expectFacts(before)
					c.expectRefusal(c.Client(1).Control("promote", "n2"), "is a voter already")
				})
			}
		}
	}
}

func TestOverlappingRemovalsOfOneNode(t *testing.T) {
	t.Parallel()
	Start(t, Options{Nodes: 4, Learners: 1}, func(c *Cluster) {
		want := c.facts()
		for _, name := range []string{"n4", "n3"} {
			release := c.holdWriteLock()
			first, second := c.startWaiting(c.Context(), "remove "+name), c.startWaiting(c.Context(), "remove "+name)
			release()
			c.must(errors.Join(<-first, <-second))
			delete(want, name)
			c.expectFacts(want)
		}
	})
}

// One change waits for a transaction, and the other for that change.
func TestWaitingChangesAreCancelled(t *testing.T) {
	t.Parallel()
	Start(t, Options{}, func(c *Cluster) {
		before, release := c.facts(), c.holdWriteLock()
		cancelAfter := func(command string, meanwhile func()) {
			ctx, cancel := context.WithCancel(c.Context())
			result := c.startWaiting(ctx, command)
			meanwhile()
			cancel()
			begun := time.Now()
			if err := <-result; !errors.Is(err, driver.ErrCancelled) || time.Since(begun) > 100*time.Millisecond {
				c.Errorf("%s ends after %v with %v", command, time.Since(begun), err)
			}
		}
		cancelAfter("remove n3", func() { cancelAfter("demote n2", func() {}) })
		release()
		time.Sleep(time.Second)
		c.expectFacts(before)
		c.must(c.Client(1).Control("remove", "n3"))
	})
}

// The new addresses of the other voters are changes too, and queue behind the one that waits.
func TestWaitingChangeLetsQuorumReturn(t *testing.T) {
	t.Parallel()
	Start(t, Options{Nodes: 4, Learners: 1}, func(c *Cluster) {
		c.holdWriteLock()
		ctx, cancel := context.WithTimeout(c.Context(), time.Hour)
		defer cancel()
		result, voters := c.startWaiting(ctx, "remove n4"), c.nodes[1:3]
		for _, n := range voters {
			n.Kill()
			n.Move()
		}
		time.Sleep(2 * time.Second)
		for _, n := range voters {
			n.Start()
		}
		c.Until("a write", func() error { return c.Client(1).Exec("create table if not exists t(x)") })
		for _, n := range voters {
			hasMoved := func(m db.Member) bool { return m.Address == n.Address() }
			c.Eventually("new address", func() bool { return slices.ContainsFunc(c.Leader().db.Members(), hasMoved) })
		}
		c.Eventually("end of the removal", func() bool { return len(result) > 0 })
	})
}

// An operator removes a node that has lost its disk, while that node joins again at its address.
func TestJoinWaitsForRemovalOfPredecessor(t *testing.T) {
	t.Parallel()
	Start(t, Options{Nodes: 2, Learners: 1}, func(c *Cluster) {
		old, _ := c.Node(2).loseDisk()
		time.Sleep(time.Minute)
		release := c.holdWriteLock()
		removed, joined := c.startWaiting(c.Context(), "remove n2"), make(chan error)
		go func() { joined <- c.Node(2).Open() }()
		time.Sleep(200 * time.Millisecond)
		release()
		c.must(errors.Join(<-removed, <-joined))
		if c.isMember(old) || !c.isMember(c.Node(2).db.ID()) {
			c.Errorf("the members are %v", c.Leader().db.Members())
		}
	})
}

// A new node demands the name of an absent learner. A removal is permanent, so the leader looks for the learner again
// when the transaction has ended.
func TestLearnerReturnsWhileItsRemovalWaits(t *testing.T) {
	t.Parallel()
	Start(t, Options{Nodes: 2, Learners: 1}, func(c *Cluster) {
		id, namesake, joined := c.Node(2).db.ID(), c.AddNode(), make(chan error)
		c.Node(2).Stop()
		time.Sleep(time.Minute)
		release := c.holdWriteLock()
		namesake.Configure(func(config *db.Config) { config.Name = "n2" })
		go func() { joined <- namesake.Open() }()
		time.Sleep(200 * time.Millisecond)
		c.quiet()
		c.Node(2).Start()
		time.Sleep(time.Second)
		release()
		c.expectRefusal(<-joined, "another member has this name")
		if !c.isMember(id) {
			c.Error("the learner was removed after its return")
		}
	})
}
