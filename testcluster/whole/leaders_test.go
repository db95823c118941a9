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
	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/raft"
)

// The tests of the setting cluster.leaders. With -seconds 60, as in `make sim`, they kill the preferred leader 20 times, and
// leave it alone for 10 minutes.

// runPreferring runs a test on nodes with the names n1, n2 and so on, of which n1 leads.
func runPreferring(t *testing.T, nodes int, leaders string, test func(c *Cluster, admin *Client)) {
	t.Parallel()
	named := func(node int, config *db.Config) { config.Name = fmt.Sprint("n", node) }
	Run(t, Options{Seed: *firstSeed, Nodes: nodes, Configure: named, Explain: *explain}, func(c *Cluster) {
		admin := c.Admin()
		c.must(admin.Control("set", "cluster.leaders="+leaders))
		c.leadsWithin(1, 0)
		test(c, admin)
	})
}

// leadsWithin fails the test unless a node is the leader after at most limit.
func (c *Cluster) leadsWithin(number int, limit time.Duration) {
	c.Helper()
	begun := time.Now()
	c.Eventually(fmt.Sprint("leadership of node ", number), func() bool { return c.Leader().number == number })
	if took := time.Since(begun); took > limit {
		c.Errorf("node %d leads after %v, want at most %v", number, took, limit)
	}
}

// term returns the term of the leader.
func (c *Cluster) term() raft.Term { return c.Leader().db.Status().Raft.Term }

// staysStable fails the test if the term changes within a time.
func (c *Cluster) staysStable(span time.Duration) {
	c.Helper()
	term := c.term()
	if time.Sleep(span); c.term() != term {
		c.Errorf("the term has changed from %d to %d within %v", term, c.term(), span)
	}
}

// yields returns the times at which leaders have begun a transfer to a preferred node.
func (c *Cluster) yields() (times []time.Duration) {
	c.History.mu.Lock()
	defer c.History.mu.Unlock()
	for _, e := range c.History.events {
		if strings.Contains(e.what, "transferring the leadership to a preferred node") {
			times = append(times, e.at)
		}
	}
	return times
}

// expectCalm fails the test if there were more than two transfers to preferred nodes in any minute.
func (c *Cluster) expectCalm() {
	c.Helper()
	for times := c.yields(); len(times) > 2; times = times[1:] {
		if times[2]-times[0] < time.Minute {
			c.Errorf("transfers at %v", times[:3])
		}
	}
}

// transact runs transactions of both kinds, none of which may fail, until the result is called.
func (c *Cluster) transact() (stop func()) {
	return c.Crowd(2, func(number int, client *Client) {
		for _, text := range []string{[]string{"begin", "begin concurrent"}[number], fmt.Sprintf("insert into w%d values(1)", number), "commit"} {
			if err := client.Exec(text); err != nil {
				c.Error(err)
				return
			}
			time.Sleep(50 * time.Millisecond)
		}
	})
}

const transactSchema = "create table w0(a); create table w1(a)"

// The second node leads soon after a crash of the first one, whichever wins the election, and the first one leads again after
// its restart. No transaction notices that.
func TestPreferredLeaderReturns(t *testing.T) {
	runPreferring(t, 3, "n1,n2", func(c *Cluster, admin *Client) {
		c.must(admin.Exec(transactSchema))
		c.Network.Slow(Apart(3), 20*time.Millisecond)
		c.Node(1).Kill()
		c.leadsWithin(2, 3*time.Second)
		c.Node(1).Start()
		c.staysStable(29 * time.Second)
		stop := c.transact()
		c.leadsWithin(1, 11*time.Second)
		stop()
		c.staysStable(time.Duration(*seconds**seconds/6) * time.Second)

		for range *seconds / 3 {
			c.Node(1).Kill()
			c.leadsWithin(2, 3*time.Second)
			c.Node(1).Start()
			c.Eventually("transfer to n1", func() bool { return admin.Control("transfer", "n1") == nil })
			time.Sleep(time.Second)
		}
		c.Logf("transfers to preferred nodes at %v", c.yields())
	})
}

// A preferred node that crashes every 5 s does not attract the leadership.
func TestPreferredLeaderCrashes(t *testing.T) {
	for _, leaders := range []string{"n1", "n1,n2"} {
		t.Run(leaders, func(t *testing.T) {
			runPreferring(t, 3, leaders, func(c *Cluster, _ *Client) {
				for range *seconds + 2 {
					c.Node(1).Kill()
					c.Leader()
					c.Node(1).Start()
					time.Sleep(5 * time.Second)
				}
				c.expectCalm()
				if leaders == "n1,n2" && (c.Leader().number != 2 || len(c.yields()) > 2) {
					c.Errorf("%v leads after transfers at %v", c.Leader(), c.yields())
				}
			})
		})
	}
}

// The transfer waits for a long transaction, which no limit ends because of it, and other writers do not wait for the transfer.
func TestPreferredLeaderAwaitsTransaction(t *testing.T) {
	for _, begin := range []string{"begin", "begin concurrent"} {
		t.Run(begin, func(t *testing.T) {
			runPreferring(t, 3, "", func(c *Cluster, admin *Client) {
				c.must(admin.Exec(transactSchema))
				c.must(admin.Control("set", "cluster.leaders=n2,n1", "sql.transaction_time=1s"))
				time.Sleep(25 * time.Second)
				holder, other := c.Client(3), c.Client(1)
				c.must(holder.Exec(begin + "; insert into w0 values(1)"))
				for range 15 {
					if time.Sleep(time.Second); begin == "begin" {
						continue // another writer would end it
					}
					begun := time.Now()
					c.must(errors.Join(other.Exec(begin), other.Exec("insert into w1 values(1)"), other.Exec("commit")))
					if took := time.Since(begun); took > 100*time.Millisecond {
						c.Errorf("another transaction takes %v", took)
					}
				}
				c.leadsWithin(1, 0)
				c.must(holder.Exec("commit"))
				c.leadsWithin(2, 3*time.Second)
			})
		})
	}
}

// A concurrent transaction that turns out to be long delays the others once, for about a second.
func TestPreferredLeaderGivesWay(t *testing.T) {
	runPreferring(t, 3, "", func(c *Cluster, admin *Client) {
		c.must(admin.Exec(transactSchema))
		holder, other := c.Client(), c.Client()
		c.must(holder.Exec("begin concurrent; insert into w0 values(1)"))
		c.must(admin.Control("set", "cluster.leaders=n2"))
		var waited time.Duration
		for range 10 {
			time.Sleep(500 * time.Millisecond)
			begun := time.Now()
			c.must(errors.Join(other.Exec("begin concurrent"), other.Exec("insert into w1 values(1)"), other.Exec("commit")))
			waited += time.Since(begun)
		}
		if waited < time.Second || waited > 1500*time.Millisecond {
			c.Errorf("the other transactions took %v", waited)
		}
		c.must(holder.Exec("commit"))
		c.leadsWithin(2, 30*time.Second)
	})
}

// Commands and a node that stops follow the setting, and health warns about names without an effect.
func TestPreferredLeaderByHand(t *testing.T) {
	runPreferring(t, 3, "n1,gone,3", func(c *Cluster, admin *Client) {
		refused := func(want string, args ...string) {
			c.Helper()
			err := admin.Control("transfer", args...)
			if failed, is := errors.AsType[*driver.Error](err); !is || !strings.Contains(failed.Message, want) || !strings.Contains(failed.Message, "rsqld set cluster.leaders=") {
				c.Errorf("transfer %v: %v", args, err)
			}
		}
		refused("prefers n1 to n2", "n2")
		refused("prefers n1 to n3", "n3")
		refused("prefers n1 to all other")
		c.must(admin.Control("transfer", "n1"))
		for _, verb := range []string{"health", "status"} {
			results, err := collect(admin.conn.Control(context.Background(), verb))
			if err != nil || !slices.ContainsFunc(results[0].rows, func(row []any) bool { return strings.Contains(fmt.Sprint(row), `("gone" is not a member)`) }) {
				c.Errorf("%s: %v, %v", verb, results, err)
			}
		}

		term := c.term()
		c.Node(1).Stop()
		c.leadsWithin(3, 100*time.Millisecond)
		refused("prefers n3 to all other")
		c.Node(1).Start()
		time.Sleep(2 * time.Second)
		c.must(admin.Control("transfer"))
		c.leadsWithin(1, 100*time.Millisecond)
		if c.term() != term+2 {
			c.Errorf("two transfers took %d terms", c.term()-term)
		}

		c.must(admin.Control("set", "cluster.leaders="))
		c.must(admin.Control("transfer", "n2"))
		c.staysStable(5 * time.Second)
	})
}
