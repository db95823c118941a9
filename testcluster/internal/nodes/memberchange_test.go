package nodes_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/testcluster/whole"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// awaitMembers waits until all running nodes have a configuration with the given voters and learners.
func (c *cluster) awaitMembers(what string, voters, learners []int) {
	c.Helper()
	ids := func(numbers []int) (ids []raft.ID) {
		for _, i := range numbers {
			ids = append(ids, c.nodes[i].ID())
		}
		slices.Sort(ids)
		return ids
	}
	want := raft.Configuration{Voters: ids(voters), Learners: ids(learners)}.String()
	c.Until(what, func() error {
		for _, n := range c.nodes {
			select {
			case <-n.Done():
				continue
			default:
			}
			if s := n.Status().Raft; s.Configuration.String() != want || s.Commit < s.ConfigurationIndex {
				return fmt.Errorf("node %d has %v, committed up to %d; want %s", n.ID(), s.Configuration, s.Commit, want)
			}
		}
		return nil
	})
}

// awaitStop waits until a removed node has stopped.
func (c *cluster) awaitStop(i int) {
	c.Helper()
	c.Until("the removed node to stop", func() error {
		select {
		case <-c.nodes[i].Done():
			return nil
		default:
			return fmt.Errorf("node %d is still running", c.nodes[i].ID())
		}
	})
}

// refuses executes a verb and expects an error that contains says.
func (c *cluster) refuses(says, verb string, args ...string) {
	c.Helper()
	refuses(c, c.open(0), says, verb, args...)
}

func (c *cluster) does(verb string, args ...string) {
	c.Helper()
	mustControl(c, c.open(0), verb, args...)
}

// The verbs for members change the configuration, return an error if there is nothing to change, and refuse a change
// that would leave the cluster without a majority.
func TestMembers(t *testing.T) {
	t.Parallel()
	withCluster(t, whole.Options{}, func(t *testing.T, c *cluster) {
		mustRun(t, c.open(0), "create table t(x)")
		c.add(true)
		name := func(i int) string { return c.nodes[i].Name() }
		c.awaitMembers("waiting for the learner", []int{0, 1, 2}, []int{3})

		c.refuses("is a voter already", "promote", name(1))
		c.refuses("there is no node", "demote", "n99")
		c.refuses("is already a permanent learner", "demote", name(3))
		c.refuses("cannot replace itself", "replace", name(1), name(1))
		c.refuses("is a voter already", "replace", name(0), name(1))
		c.refuses("takes 2 to 2 arguments", "replace", name(0))

		c.does("demote", name(1))
		c.awaitMembers("waiting for the demotion, which must be permanent", []int{0, 2}, []int{1, 3})
		c.refuses("is not a voter: promote n4 (node 4)", "replace", name(1), name(3))
		c.does("promote", name(3))
		c.awaitMembers("waiting for the promotion of the permanent learner", []int{0, 2, 3}, []int{1})
		if rows := mustRun(t, c.open(1), "select 1"); len(rows) != 1 {
			t.Errorf("the demoted node answers %v", rows)
		}

		led := c.leader()
		c.does("demote", name(led))
		c.awaitMembers("waiting for the leader to be demoted", slices.DeleteFunc([]int{0, 2, 3}, func(i int) bool { return i == led }), []int{1, led})
		c.does("promote", name(led))
		c.awaitMembers("waiting for the promotion of the former leader", []int{0, 2, 3}, []int{1})

		leader := c.leader()
		others := slices.DeleteFunc([]int{0, 2, 3}, func(i int) bool { return i == leader || i == 0 })
		old := others[0]
		kept := slices.DeleteFunc([]int{0, 1, 2, 3}, func(i int) bool { return i == old })
		c.does("replace", name(old), name(1))
		c.awaitStop(old)
		c.awaitMembers("waiting for the replacement", kept, nil)
		if rows, err := control(t, c.open(0), "nodes"); err != nil || len(rows) != 3 {
			t.Errorf("after the replacement the nodes are %v, %v", rows, err)
		}
		c.refuses("there is no node", "remove", fmt.Sprint(uint64(c.nodes[old].ID())))

		c.testNoMajorityLeft(t, kept)
	})
}

// A leader that is replaced or removed answers its client. The next leader removes it from the table of members.
func TestLeaderLeaves(t *testing.T) {
	t.Parallel()
	withCluster(t, whole.Options{}, func(t *testing.T, c *cluster) {
		mustRun(t, c.open(0), "create table t(x)")
		c.add(true)
		c.awaitMembers("waiting for the learner", []int{0, 1, 2}, []int{3})
		nodes := []int{0, 1, 2, 3}
		leave := func(verb string, more ...string) {
			t.Helper()
			led := c.leader()
			nodes = slices.DeleteFunc(nodes, func(i int) bool { return i == led })
			defer c.awaitStop(led)
			if _, err := control(t, c.open(led), verb, append([]string{c.nodes[led].Name()}, more...)...); err != nil {
				t.Fatalf("%s of the leader: %v", verb, err)
			}
			c.awaitMembers("waiting for the others to continue", nodes, nil)
			c.Until("the table of members", func() error {
				if rows, err := control(t, c.open(nodes[0]), "nodes"); err != nil || len(rows) != len(nodes) {
					return fmt.Errorf("the nodes are %v, %v", rows, err)
				}
				return nil
			})
		}
		leave("replace", c.nodes[3].Name())
		leave("remove")
		leave("remove")
	})
}

// A change of the members waits for the end of an open transaction instead of ending it.
func TestPromotionWaitsForTransaction(t *testing.T) {
	t.Parallel()
	withCluster(t, whole.Options{}, func(t *testing.T, c *cluster) {
		mustRun(t, c.open(0), "create table t(a)")
		late := c.add(true)
		c.awaitMembers("waiting for the learner", []int{0, 1, 2}, []int{3})
		r := c.raw(3)
		r.begin(&sqlpb.Begin{Immediate: true}).well(t, isOpen)
		r.in("insert into t values(1)").well(t, isOpen)
		c.Until("the promotion to wait for the transaction", func() error {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			results, err := c.open(0).Control(ctx, "promote", late.Name())
			if err == nil {
				_, err = drain(results)
			}
			if err == nil {
				t.Fatal("the node was promoted during the transaction")
			}
			if !strings.Contains(err.Error(), "database is locked: the transaction of session") {
				return err
			}
			return nil
		})
		r.in("insert into t values(2)").well(t, isOpen)
		r.commit(1).well(t, isNone)
		c.does("promote", late.Name())
		expect(t, c.open(0), driver.Request{SQL: "select count(*) from t", Level: driver.LevelLinearizable}, "[[2]]")
	})
}

// A learner that has the complete log but cannot apply it, because its disk is full, is not promoted.
func TestPromoteWithoutContent(t *testing.T) {
	t.Parallel()
	withCluster(t, whole.Options{}, func(t *testing.T, c *cluster) {
		var full atomic.Bool
		late := c.addWith(func(config *db.Config) {
			config.Learner, db.MachineOf(config).SQLFault = true, func(op sqlite.FaultOp, _ string, _ int64, _ int) int {
				if op == sqlite.FaultWrite && full.Load() {
					return sqlite.CodeFull
				}
				return 0
			}
		})
		c.awaitMembers("waiting for the learner", []int{0, 1, 2}, []int{3})
		full.Store(true)
		mustRun(t, c.open(0), "create table t(x)")
		c.refuses("has all entries but has not applied them", "promote", late.Name())
		full.Store(false)
	})
}

// testNoMajorityLeft proves that while one of three voters is stopped, no other voter can be removed or demoted.
func (c *cluster) testNoMajorityLeft(t *testing.T, voters []int) {
	t.Helper()
	leader := c.leader()
	others := slices.DeleteFunc(slices.Clone(voters), func(i int) bool { return i == leader })
	down, up := others[0], others[1]
	if down == 0 {
		down, up = up, down
	}
	c.nodes[down].kill()
	for _, verb := range []string{"remove", "demote"} {
		c.Until("the refusal", func() error {
			_, err := control(t, c.open(0), verb, c.nodes[up].Name())
			if err == nil || !strings.Contains(err.Error(), "1 of 2 voters would have the log, which is not a majority") ||
				!strings.Contains(err.Error(), fmt.Sprintf("(node %d) does not answer: start it, or remove it first", c.nodes[down].ID())) {
				return fmt.Errorf("%s returns %v", verb, err)
			}
			return nil
		})
	}
	c.does("remove", c.nodes[down].Name())
	mustControl(t, c.open(leader), "remove", c.nodes[up].Name())
	only := slices.DeleteFunc(slices.Clone(voters), func(i int) bool { return i == down || i == up })[0]
	conn := open(t, c.nodes[only], c.dir(0))
	for _, verb := range []string{"remove", "demote"} {
		refuses(t, conn, "is the only voter", verb, c.nodes[only].Name())
	}
	mustRun(t, conn, "insert into t values(1)")
}

// With cluster.target_voters, the leader promotes no more learners than necessary. An additional node that has caught
// up replaces a voter that is unreachable for too long, in one step. The replaced node later returns as a spare.
func TestTargetVoters(t *testing.T) {
	t.Parallel()
	withCluster(t, whole.Options{}, func(t *testing.T, c *cluster) {
		mustRun(t, c.open(0), "create table t(x)")
		c.refuses("is not a duration of at least 1s", "set", "cluster.replace_after=1ms")
		c.does("set", "cluster.target_voters=3", "cluster.replace_after=1s")
		spare, stays := c.add(false), c.add(true)
		c.awaitMembers("waiting for the learners", []int{0, 1, 2}, []int{3, 4})
		leader := c.leader()
		away := (leader + 1) % 3
		c.nodes[away].kill()
		remain := slices.DeleteFunc([]int{0, 1, 2, 3}, func(i int) bool { return i == away })
		c.awaitMembers("waiting for the promotion of the spare", remain, []int{away, 4})
		if n := c.nodes[leader].Status().Raft.Configuration; n.Voter(stays.ID()) || !n.Voter(spare.ID()) {
			t.Errorf("the permanent learner %d is a voter: %v", stays.ID(), n)
		}
		mustRun(t, open(t, spare, c.dir(0)), "insert into t values(1)")
		c.nodes[away].restart(nil)
		c.awaitMembers("waiting for the return of the stopped voter", remain, []int{away, 4})
		c.Until("it has caught up", func() error {
			if s := c.nodes[leader].Status().Raft; c.nodes[away].Status().Raft.Applied < s.Commit {
				return fmt.Errorf("it has applied %d of %d", c.nodes[away].Status().Raft.Applied, s.Commit)
			}
			return nil
		})
		c.awaitMembers("waiting for it as a spare", remain, []int{away, 4})
		c.does("set", "cluster.target_voters=0")
		c.awaitMembers("waiting for its promotion without a target", append(slices.Clone(remain), away), []int{4})
	})
}
