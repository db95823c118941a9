package whole

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/control"
	"github.com/rsqld/rsqld/db/driver"
)

var commitsEach = flag.Int("commits", 25, "the commits of each client in TestConflictRates without -short")

// increment reads rows of the table pot and writes them back, in a concurrent transaction.
func (c *Client) increment(ctx context.Context, ids ...int) error {
	if err := c.Exec(concurrent); err != nil {
		return err
	}
	for _, id := range ids {
		read, err := c.execute(ctx, driver.Request{SQL: "select n from pot where id = ?", Args: []any{id}})
		if err == nil {
			args := []any{read[0].rows[0][0].(int64) + 1, id}
			_, err = c.execute(ctx, driver.Request{SQL: "update pot set n = ? where id = ?", Args: args})
		}
		if err != nil {
			return errors.Join(err, c.conn.Rollback(ctx))
		}
	}
	return c.conn.Commit(ctx)
}

// TestConflictRates counts the conflicts of clients that are 1 ms away, after each has committed once.
func TestConflictRates(t *testing.T) {
	t.Parallel()
	clients, each := sized(16, 64), sized(10, *commitsEach)
	rows := sized(25, 100)
	for _, test := range []struct {
		name string
		// adds is what an operation adds to the sum of the table. most bounds the conflicts per 1,000 commits.
		adds, most int
		do         func(context.Context, *Client, *rand.Rand) error
	}{
		{"one row", 1, 0, func(ctx context.Context, c *Client, r *rand.Rand) error {
			return c.increment(ctx, 1+r.IntN(rows))
		}},
		{"two rows", 2, sized(100, 10), func(ctx context.Context, c *Client, r *rand.Rand) error {
			return c.increment(ctx, 1+r.IntN(rows), 1+r.IntN(rows))
		}},
		{"plain inserts", 1, 0, func(ctx context.Context, c *Client, r *rand.Rand) error {
			const create = "insert into pot(n) values(1) returning id"
			if r.IntN(10) == 0 {
				return c.Exec(create)
			}
			_, err := c.within(ctx, c.conn.Commit, concurrent, create)
			return err
		}},
		{"the newest row", 1, 0, func(ctx context.Context, c *Client, _ *rand.Rand) error {
			_, err := c.within(ctx, c.conn.Commit, concurrent, "insert into pot(n) values(0)",
				"update pot set n = 1 where id = (select max(id) from pot)")
			return err
		}},
		{"upserts", 1, 0, func(ctx context.Context, c *Client, _ *rand.Rand) error {
			_, err := c.within(ctx, c.conn.Commit, concurrent, "insert into pot(n) values(1) on conflict do nothing")
			return err
		}},
		{"inserts with and without reserved ids", 1, 0, func(ctx context.Context, c *Client, r *rand.Rand) error {
			const upsert = " on conflict (id) do update set n = n returning id" // as gorm saves the children of a row
			values := []string{"(null, 1)", "(1, 0), (null, 1)"}[r.IntN(2)]
			_, err := c.within(ctx, c.conn.Commit, concurrent, "insert into pot values"+values+upsert)
			return err
		}},
	} {
		Start(t, Options{Configure: keepPower}, func(c *Cluster) {
			admin := c.Admin()
			c.must(admin.Exec("create table pot(id integer primary key, n); insert into pot(n) values(0)" +
				strings.Repeat(", (0)", rows-1)))
			var sessions []*Client
			for range clients {
				sessions = append(sessions, c.Client(c.Leader().number))
			}
			c.Network.Place(0, time.Millisecond)
			run := func(each int) int {
				var conflicts atomic.Int64
				var group sync.WaitGroup
				for i, client := range sessions {
					group.Go(func() {
						random := generator(uint64(each), fmt.Sprint(i))
						for range each {
							err := test.do(c.Context(), client, random)
							for ; isConflict(err); err = test.do(c.Context(), client, random) {
								conflicts.Add(1)
							}
							if err != nil {
								c.Error(err)
							}
						}
					})
				}
				group.Wait()
				return int(conflicts.Load())
			}
			first, conflicts := run(1), run(each)
			c.Logf("%s: %d conflicts at first, then %d in %d commits", test.name, first, conflicts, clients*each)
			if 1000*conflicts > test.most*clients*each {
				c.Errorf("%s: want at most %d conflicts per 1,000 commits", test.name, test.most)
			}
			want := fmt.Sprint(test.adds * clients * (1 + each))
			if got, err := admin.outcome("select sum(n) from pot"); got != want {
				c.Errorf("%s: the sum is %s, %v, want %s", test.name, got, err, want)
			}
		})
	}
}

// TestWritesAvoidReservedIDs proves that other writers skip a reserved id, and otherwise get the ids of SQLite.
func TestWritesAvoidReservedIDs(t *testing.T) {
	t.Parallel()
	const two = "insert into note(a) values('b'), ('c')"
	const heavy = `insert into note(a) values('b'),
((with recursive n(i) as (select 1 union all select i + 1 from n limit %d) select 'c' from n order by -i))`
	Run(t, Options{Configure: keepPower}, func(c *Cluster) {
		client, other := c.Client(), c.Admin()
		for _, key := range []string{"", "id integer primary key,", "id integer primary key autoincrement,"} {
			for _, write := range []driver.Request{
				{SQL: two},
				{SQL: "insert into NOTE(a) values(?); insert into note(a) values(?)",
					Args: []any{"b", "c"}, Atomic: true},
				{SQL: "begin immediate; " + two},
				{SQL: fmt.Sprintf(heavy, lightSteps/10)}, // it has a trial
				{SQL: fmt.Sprintf(heavy, lightSteps)},    // it is a long write
			} {
				c.must(other.Exec("drop table if exists note; create table note(" + key + " a)"))
				c.must(client.Exec(concurrent + "; insert into note(a) values('a')"))
				_, err := other.execute(c.Context(), write)
				if other.conn.Transaction() == driver.TxOpen {
					c.must(other.Exec("commit"))
				}
				c.must(errors.Join(err, client.Exec("commit")))
				c.must(client.Exec(concurrent + "; insert into note(a) values('undone'); rollback"))
				c.must(other.Exec("insert into note(a) values('d')"))
				if got, err := other.outcome("select group_concat(rowid || a) from note"); got != "1a,2b,3c,4d" {
					c.Errorf("%s %s: got %s, %v", key, write.SQL, got, err)
				}
			}
		}
	})
}

// TestGapsForAutomaticIDs proves that an insert which cannot skip reserved ids takes one only once.
func TestGapsForAutomaticIDs(t *testing.T) {
	t.Parallel()
	Start(t, Options{Nodes: 1, Configure: keepPower}, func(c *Cluster) {
		first, second := c.Client(), c.Client()
		c.must(first.Exec("create table note(a)"))
		for i, pause := range []time.Duration{0, 0, 11 * time.Second} {
			time.Sleep(pause)
			c.must(first.Exec(concurrent + "; insert into note values(1)"))
			c.must(second.Exec(concurrent + "; insert into note values(2)"))
			c.must(first.Exec("commit"))
			c.must(first.Exec("insert into note select 3"))
			if err := second.Exec("commit"); isConflict(err) != (i != 1) || isConflict(err) != (err != nil) {
				c.Errorf("round %d: got %v", i, err)
			}
		}
	})
}

// TestInsertThatTakesIDsWaits proves that an insert takes a reserved id only once, even if it always commits first.
func TestInsertThatTakesIDsWaits(t *testing.T) {
	t.Parallel()
	Start(t, Options{Nodes: 1, Configure: keepPower}, func(c *Cluster) {
		reserving, taking := c.Client(), c.Client()
		c.must(reserving.Exec("create table note(id integer primary key autoincrement)"))
		for round := range 3 {
			c.must(reserving.Exec(concurrent + "; insert into note default values"))
			took := meanwhile(func() error {
				_, err := taking.within(c.Context(), taking.conn.Commit, concurrent, "insert into note select null")
				return err
			})
			time.Sleep(promptly)
			if err := reserving.Exec("commit"); isConflict(err) != (round == 0) || isConflict(err) != (err != nil) {
				c.Errorf("round %d: got %v", round, err)
			}
			c.must(took())
		}
	})
}

// TestReadersThatRollBackOverlap proves that a text is known after any end of its transaction.
func TestReadersThatRollBackOverlap(t *testing.T) {
	t.Parallel()
	Start(t, Options{Nodes: 1, Configure: keepPower}, func(c *Cluster) {
		first, second := c.Client(), c.Client()
		read := func(client *Client) error {
			return errors.Join(client.Exec(concurrent), client.Exec("select n from pot"))
		}
		c.must(errors.Join(first.Exec("create table pot(n)"), read(first), first.Exec("rollback")))
		time.Sleep(promptly)
		c.atOnce("two reads", func() error { return errors.Join(read(first), read(second)) })
	})
}

// TestUpdatesOverlapAfterConflict proves that updates with equal results stop taking turns, whatever their
// transactions have inserted before.
func TestUpdatesOverlapAfterConflict(t *testing.T) {
	t.Parallel()
	const begin = concurrent + "; insert into note values(1)"
	const add = "update pot set n = n + 1"
	Start(t, Options{Nodes: 1, Configure: keepPower}, func(c *Cluster) {
		client, other := c.Client(), c.Admin()
		c.must(other.Exec("create table note(a); create table pot(n)"))
		c.must(errors.Join(client.Exec(begin), client.Exec(add), other.Exec("insert into pot values(0)")))
		if err := client.Exec("commit"); !isConflict(err) {
			c.Errorf("got %v", err)
		}
		stop := c.Crowd(3, func(_ int, client *Client) {
			err := errors.Join(client.Exec(begin), client.Exec(add))
			time.Sleep(50 * time.Millisecond)
			if err := errors.Join(err, client.Exec("commit")); err != nil {
				c.Error(err)
			}
		})
		time.Sleep(2 * time.Second)
		stop()
		begun := time.Now()
		c.must(errors.Join(client.Exec(begin), client.Exec(add), other.Exec(begin), other.Exec(add)))
		if took := time.Since(begun); took >= 400*time.Millisecond {
			c.Errorf("the updates took %v", took)
		}
	})
}

// TestRollbackValidates proves that ROLLBACK fails if the results of a transaction were never true together, unless
// a statement has reported that.
func TestRollbackValidates(t *testing.T) {
	t.Parallel()
	const both = "update a set n = 1; update b set n = 1"
	Run(t, Options{Configure: keepPower}, func(c *Cluster) {
		other := c.Admin()
		c.must(other.Exec("create table a as select 0 as n; create table b as select 0 as n"))
		for _, n := range []*Node{c.Leader(), c.Follower()} {
			for _, test := range []struct {
				level   driver.Level
				other   string
				rest    []string
				failsAt int
			}{
				{driver.LevelSession, "update b set n = 1", []string{"rollback"}, -1},
				{driver.LevelSession, both, []string{"rollback"}, 1},
				{driver.LevelSession, both, []string{"commit"}, 1},
				{driver.LevelSession, both, []string{"select 1", "rollback"}, 2},
				{driver.LevelSession, both, []string{"delete from a where 0", "rollback"}, 1},
				{driver.LevelLinearizable, both, []string{"rollback"}, 0},
			} {
				client := c.ClientWith(driver.Config{Level: test.level}, n.number)
				c.must(other.Exec("update a set n = 0; update b set n = 0"))
				c.must(client.Exec(concurrent + "; select n from a"))
				c.must(other.Exec(test.other))
				for i, text := range append([]string{"delete from b where n = 1"}, test.rest...) {
					err := client.Exec(text)
					if isConflict(err) != (i == test.failsAt) || isConflict(err) != (err != nil) {
						c.Errorf("%v at %v: %s returns %v", test, n, text, err)
					}
				}
			}
		}
	})
}

// TestIdleTransactionsDelayNoCommit proves that commits do not gather for transactions that only stay open.
func TestIdleTransactionsDelayNoCommit(t *testing.T) {
	t.Parallel()
	Start(t, Options{Nodes: 1, Configure: keepPower}, func(c *Cluster) {
		client := c.Client()
		c.must(client.Exec("create table note(a)"))
		for range 20 {
			c.must(c.Client().Exec(concurrent + "; select 1"))
		}
		c.Network.Place(0, time.Millisecond)
		time.Sleep(time.Second)
		begun := time.Now()
		_, err := client.within(c.Context(), client.conn.Commit, concurrent, "insert into note values(1)")
		c.must(err)
		if took := time.Since(begun); took >= 24*time.Millisecond {
			c.Errorf("the transaction took %v", took)
		}
	})
}

// TestAdviceOnWaits proves that the status names concurrent transactions if exclusive ones queue, and remains well.
func TestAdviceOnWaits(t *testing.T) {
	t.Parallel()
	Start(t, Options{Configure: keepPower}, func(c *Cluster) {
		admin := c.Admin()
		c.must(admin.Exec("create table note(a)"))
		c.Network.Place(0, 50*time.Millisecond)
		stop := c.Crowd(6, func(_ int, client *Client) {
			_, err := client.within(c.Context(), client.conn.Commit, "begin", "insert into note values(1)")
			if err != nil {
				c.Error(err)
			}
		})
		time.Sleep(11 * time.Second)
		stop()
		survey, err := control.New(admin.conn.Control).Survey(c.Context())
		c.must(err)
		advice := fmt.Sprint(survey.Nodes[c.Leader().number-1].Advice)
		if !strings.Contains(advice, "`rsqld set sql.transactions.default=always-concurrent`") || !survey.Well {
			c.Errorf("got the advice %s and the warnings %v", advice, survey.Warnings)
		}
	})
}
