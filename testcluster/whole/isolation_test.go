package whole

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/driver"
)

// The tests of this file prove that the sessions and write locks of databases are separate, and that changes which affect several
// databases wait for all of them.

// promptly is the time of a request that waits for no lock.
const promptly = 100 * time.Millisecond

// pair is a leader and a follower.
var pair = Options{Nodes: 2, Configure: keepPower}

// createWithItems creates databases, each with the table item.
func (c *Cluster) createWithItems(names ...string) {
	c.Helper()
	admin := c.Admin()
	for _, name := range names {
		if name != driver.DefaultDatabase {
			c.must(admin.Control("database", "create", name))
		}
		c.must(c.in(name, c.Leader()).Exec("create table item(id integer primary key, x)"))
	}
}

// in opens a session with a database at a node.
func (c *Cluster) in(database string, n *Node) *Client {
	return c.ClientWith(driver.Config{Database: database, Level: driver.LevelLinearizable}, n.number)
}

// boundTo adds a user that is bound to a database, and opens its session at a node.
func (c *Cluster) boundTo(database, user string, n *Node) *Client {
	c.Helper()
	added, err := collect(c.Admin().conn.Control(c.Context(), "user", "add", user, "database="+database))
	c.must(err)
	connector, err := n.db.ClientConnector(&net.TCPAddr{IP: clientHost, Port: clientPorts}, driver.Config{Token: added[0].rows[0][0].(string)})
	c.must(err)
	c.connectors = append(c.connectors, connector)
	client := &Client{cluster: c, ledger: c.Ledger, name: c.Ledger.newClient(), connector: connector}
	client.open()
	return client
}

// holding begins a transaction that has inserted an item.
func (c *Client) holding(begin string) *Client {
	c.cluster.Helper()
	c.cluster.must(c.Exec(begin))
	c.cluster.must(c.Exec("insert into item(x) values('held')"))
	return c
}

// wantItems compares the number of rows in the table item.
func (c *Client) wantItems(want int64) {
	c.cluster.Helper()
	if rows, err := c.Query("select count(*) from item"); err != nil || rows[0][0] != want {
		c.cluster.Errorf("database %s has %v items, want %d: %v", c.conn.Database(), rows, want, err)
	}
}

// atOnce reports an error if f fails or waits.
func (c *Cluster) atOnce(what string, f func() error) {
	c.Helper()
	begun := time.Now()
	if err := f(); err != nil || time.Since(begun) > promptly {
		c.Errorf("%s: %v after %v", what, err, time.Since(begun))
	}
}

// meanwhile runs f concurrently. The result waits for its error.
func meanwhile(f func() error) (await func() error) {
	done := make(chan error, 1)
	go func() { done <- f() }()
	return func() error { return <-done }
}

// inserting starts a client that inserts items until stop is called, which returns their number. Each is a transaction unless begin
// is empty. None may fail.
func (c *Client) inserting(begin string, rest time.Duration) (stop func() int64) {
	const text = "insert into item(id) values(random()) returning id" // an automatic id may conflict with a reserved one
	var over atomic.Bool
	var count int64
	await := meanwhile(func() (err error) {
		for ; !over.Load() && err == nil; time.Sleep(rest) {
			if count++; begin == "" {
				err = c.Exec(text)
			} else {
				_, err = c.within(context.Background(), c.conn.Commit, begin, text)
			}
		}
		return err
	})
	stop = sync.OnceValue(func() int64 {
		over.Store(true)
		if err := await(); err != nil {
			c.cluster.Errorf("%q in %s: %v", begin, c.conn.Database(), err)
		}
		return count
	})
	c.cluster.load.crowds = append(c.cluster.load.crowds, func() { stop() })
	return stop
}

// Tables, idempotency keys and write locks belong to one database, at the leader and through a follower.
func TestDatabasesAreSeparate(t *testing.T) {
	t.Parallel()
	Run(t, pair, func(c *Cluster) {
		c.createWithItems("a", "b", "default")
		for round, n := range []*Node{c.Leader(), c.Follower()} {
			a, b, first := c.in("a", n), c.in("b", n), c.in("default", n)
			table := fmt.Sprint("own", round)
			c.must(a.Exec("create table " + table + "(x)"))
			for _, other := range []*Client{b, first, c.boundTo("b", table, n)} {
				if err := other.Exec("select * from " + table); err == nil || !strings.Contains(err.Error(), "no such table") {
					c.Errorf("database %s at %v reads a table of a: %v", other.conn.Database(), n, err)
				}
			}
			for _, client := range []*Client{a, b, a, b} {
				_, err := client.execute(c.Context(), driver.Request{SQL: "insert into item(x) values('once')", Key: table})
				c.must(err)
			}

			a.holding("begin immediate")
			c.atOnce("an insert into b", func() error { return b.Exec("insert into item(x) values(1)") })
			c.atOnce("an insert into default", func() error { return first.Exec("insert into item(x) values(1)") })
			for _, args := range [][]string{{"database", "create", table}, {"database", "limit", table, "100000000"}, {"user", "add", "u" + table},
				{"user", "remove", "u" + table}, {"database", "drop", table}, {"verify"}} {
				c.atOnce(fmt.Sprint(args), func() error { return first.Control(args[0], args[1:]...) })
			}
			c.must(a.Exec("commit"))
			a.wantItems(int64(2 * (round + 1)))
			b.wantItems(int64(2 * (round + 1)))
			first.wantItems(int64(round + 1))
		}

		open := c.in("a", c.Leader()).holding("begin immediate")
		c.AddNode().Start()
		c.Eventually("new voter", func() bool { return len(c.Leader().db.Status().Raft.Configuration.Voters) == 3 })
		c.must(open.Exec("commit"))
	})
}

// A transaction that is idle for longer than its limit commits if only other databases are written.
func TestLongTransactionBesideLoad(t *testing.T) {
	t.Parallel()
	Run(t, pair, func(c *Cluster) {
		c.createWithItems("a", "default")
		for _, names := range [][2]string{{"default", "a"}, {"a", "default"}} {
			long := c.in(names[0], c.Follower()).holding("begin immediate")
			stop := c.in(names[1], c.Leader()).inserting("", 2*promptly)
			time.Sleep(5500 * time.Millisecond)
			if c.must(long.Exec("commit")); stop() < 20 {
				c.Errorf("%s had only %d inserts", names[1], stop())
			}
		}
	})
}

// Pipelined and concurrent transactions fail neither because of other databases, nor because of changes that affect all of them.
func TestTransactionsInSeveralDatabases(t *testing.T) {
	t.Parallel()
	Run(t, pair, func(c *Cluster) {
		names := []string{"a", "b", "default"}
		c.createWithItems(names...)
		c.Network.Place(apart, 0)
		stops := make(map[string][]func() int64)
		for _, name := range names {
			for _, begin := range []string{pipelined, pipelined, concurrent, concurrent} {
				stops[name] = append(stops[name], c.in(name, c.Leader()).inserting(begin, apart))
			}
		}
		time.Sleep(5 * apart)
		changes := [][]string{{"set", "sql.max_parameters=1000"}, {"set", "sql.transaction_time=1m"}, {"database", "limit", "a", "100000000"},
			{"database", "limit", "default", "100000000"}, {"settime"}}
		var group sync.WaitGroup
		for _, args := range changes { // at the same time, so that they would deadlock if they could
			admin := c.Admin()
			group.Go(func() {
				if err := admin.Control(args[0], args[1:]...); err != nil {
					c.Errorf("%v: %v", args, err)
				}
			})
		}
		group.Wait()
		c.Transfer()
		time.Sleep(5 * apart)
		for _, name := range names {
			var committed int64
			for _, stop := range stops[name] {
				committed += stop()
			}
			client := c.in(name, c.Follower())
			client.wantItems(committed)
			if err := client.Exec("insert into item(x) values(?1001)"); err == nil || !strings.Contains(err.Error(), "1000") {
				c.Errorf("the new setting does not apply in %s: %v", name, err)
			}
		}
	})
}

// A change that would end transactions waits for those of all databases, and also keeps out a database that is first used meanwhile.
func TestChangesWaitForAllDatabases(t *testing.T) {
	t.Parallel()
	Run(t, pair, func(c *Cluster) {
		c.createWithItems("a", "b")
		for i, verb := range []string{"set", "transfer", "demote"} {
			fresh, leader, admin := fmt.Sprint("fresh", i), c.Leader(), c.Admin()
			c.must(admin.Control("database", "create", fresh))
			arg := map[string]string{"set": "sql.max_parameters=1000", "transfer": fmt.Sprint(c.Follower().db.ID()), "demote": fmt.Sprint(leader.db.ID())}[verb]
			a, b := c.in("a", leader).holding("begin immediate"), c.in("b", c.Follower()).holding("begin immediate")
			changed := meanwhile(func() error { return admin.Control(verb, arg) })
			time.Sleep(promptly)
			late := c.in(fresh, leader)
			committed := meanwhile(func() error {
				if err := late.Exec("begin immediate; create table item(x)"); err != nil {
					return err
				}
				time.Sleep(2 * time.Second)
				return late.Exec("commit")
			})
			for _, open := range []*Client{a, b} {
				time.Sleep(500 * time.Millisecond)
				c.must(open.Exec("commit"))
			}
			c.must(changed())
			c.must(committed())
			if moved := c.Leader() != leader; moved != (verb != "set") {
				c.Errorf("after %s the leader is %v, and it was %v", verb, c.Leader(), leader)
			}
		}
	})
}

// The transfer to a preferred leader ends no transaction, and its wait for one database delays the others only briefly.
func TestIdleSeveralDatabases(t *testing.T) {
	t.Parallel()
	Run(t, pair, func(c *Cluster) {
		c.createWithItems("a", "b")
		leader, preferred := c.Leader(), c.Follower()
		c.must(c.Admin().Control("set", "cluster.leaders="+preferred.db.Name()))
		long, b := c.in("a", leader).holding("begin immediate"), c.in("b", leader)
		var longest time.Duration
		for begun := time.Now(); time.Since(begun) < 20*time.Second && longest < promptly; time.Sleep(250 * time.Millisecond) {
			asked := time.Now()
			c.must(b.Exec("insert into item(x) values(1)"))
			longest = max(longest, time.Since(asked))
		}
		if longest < promptly || longest > 1500*time.Millisecond {
			c.Errorf("the longest insert into b took %v, want about a second", longest)
		}
		c.must(long.Exec("commit"))
	})
}

// A commit that follows the revocation of its user in the log fails, although the revocation is an entry of another database.
func TestRevocationStopsCommitInNamedDatabase(t *testing.T) {
	t.Parallel()
	Run(t, pair, func(c *Cluster) {
		c.createWithItems("a", "b")
		leader := c.Leader()
		clerk, other, admin := c.boundTo("a", "clerk", leader).holding("begin"), c.in("b", leader).holding("begin"), c.Client(leader.number)
		c.Network.Place(apart, 0)
		last := leader.db.Status().Raft.Last.Index
		removed := meanwhile(func() error { return admin.Control("user", "remove", "clerk") })
		time.Sleep(apart * 3 / 2) // the leader has confirmed itself and proposed the entry
		if applied := leader.db.Status().Raft.Applied; applied != last {
			c.Fatalf("the revocation is not pending: entry %d is applied after %d", applied, last)
		}
		committed := meanwhile(func() error { return other.Exec("commit") })
		if err := clerk.Exec("commit"); err == nil {
			c.Error("the removed user has committed")
		}
		c.must(errors.Join(removed(), committed()))
		c.in("a", leader).wantItems(0)
		other.wantItems(1)
	})
}

// A drop ends the transactions of its database and those who wait for them at once. Their sessions then refuse all requests.
func TestDropEndsTransactions(t *testing.T) {
	t.Parallel()
	Run(t, pair, func(c *Cluster) {
		for _, n := range []*Node{c.Leader(), c.Follower()} {
			c.createWithItems("a")
			idle, reader, bound := c.in("a", n), c.in("a", n), c.boundTo("a", "clerk", n)
			c.must(reader.conn.BeginTransaction(c.Context(), driver.TxOptions{ReadOnly: true}))
			beside, holder := c.in("a", n).holding(concurrent), c.in("a", n).holding("begin immediate")
			var waiters []func() error
			for _, text := range []string{"insert into item(x) values(1)", "begin immediate"} {
				client := c.in("a", n)
				waiters = append(waiters, meanwhile(func() error { return client.Exec(text) }))
			}
			dropper := c.in("a", n) // a session may drop its own database
			time.Sleep(promptly)
			c.atOnce("the drop and its errors", func() error {
				if err := dropper.Control("database", "drop", "a"); err != nil {
					return err
				}
				for i, err := range []error{
					waiters[0](), waiters[1](), holder.Exec("commit"), beside.Exec("select * from item"), reader.Exec("select * from item"),
					idle.Exec("select 1"), idle.Exec("insert into item(x) values(1)"), idle.Control("backup"), bound.Exec("select 1"),
				} {
					if !errors.Is(err, driver.ErrNoDatabase) {
						c.Errorf("request %d at %v: %v", i, n, err)
					}
				}
				return beside.conn.Rollback(c.Context())
			})
		}
	})
}

// Writes that run during a drop either succeed or fail with a known outcome.
func TestDropUnderLoad(t *testing.T) {
	t.Parallel()
	Run(t, pair, func(c *Cluster) {
		c.createWithItems("a")
		c.Network.Place(apart, 0)
		var writers []func() error
		for i := range 8 {
			client := c.in("a", c.Node(1+i%2))
			writers = append(writers, meanwhile(func() (err error) {
				for time.Sleep(time.Duration(i) * time.Millisecond); err == nil; {
					err = client.Exec("insert into item(x) values(1)")
				}
				return err
			}))
		}
		time.Sleep(3 * apart)
		c.must(c.Admin().Control("database", "drop", "a"))
		for i, await := range writers {
			if err := await(); !errors.Is(err, driver.ErrNoDatabase) || errors.Is(err, driver.ErrOutcomeUnknown) {
				c.Errorf("writer %d: %v", i, err)
			}
		}
	})
}

// A write whose answer was lost is not repeated in a new database with the same name.
func TestRepeatedWriteAfterDropAndCreate(t *testing.T) {
	t.Parallel()
	Run(t, pair, func(c *Cluster) {
		for _, n := range []*Node{c.Leader(), c.Follower()} {
			c.createWithItems("a")
			client, admin := c.in("a", n), c.Admin()
			client.Tap().Cut(ToClient, 0, func() {
				c.must(admin.Control("database", "drop", "a"))
				c.createWithItems("a")
			})
			if err := client.Exec("insert into item(x) values(1)"); !errors.Is(err, driver.ErrOutcomeUnknown) {
				c.Errorf("the repeated write at %v: %v", n, err)
			}
			if err := client.Exec("insert into item(x) values(2)"); !errors.Is(err, driver.ErrNoDatabase) {
				c.Errorf("the next write at %v: %v", n, err)
			}
			c.in("a", n).wantItems(0)
			c.must(admin.Control("database", "drop", "a"))
		}
	})
}

// A follower that has not applied a drop and a create opens new sessions with the new database, and relays no write of an old one.
func TestLaggingFollowerAndNewDatabase(t *testing.T) {
	t.Parallel()
	Run(t, Options{Configure: keepPower}, func(c *Cluster) {
		c.createWithItems("a")
		leader, behind := c.Leader(), c.Follower()
		old, admin := c.in("a", behind), c.Client(leader.number)
		c.Network.Slow(func(from, to int) bool { return from == leader.number && to == behind.number }, promptly)
		c.must(admin.Control("database", "drop", "a"))
		c.must(admin.Control("database", "create", "a"))
		c.must(c.in("a", leader).Exec("create table item(x)"))
		refused := meanwhile(func() error { return old.Exec("insert into item(x) values(1)") })
		c.in("a", behind).wantItems(0)
		if err := refused(); !errors.Is(err, driver.ErrNoDatabase) {
			c.Errorf("the write of the old session: %v", err)
		}
		c.in("a", leader).wantItems(0)
	})
}
