package whole

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/driver"
)

// TestIDsFollowCommits proves that a later insert waits for a transaction that only the setting has made concurrent,
// and that the transaction has a conflict if the insert does not wait long enough.
func TestIDsFollowCommits(t *testing.T) {
	t.Parallel()
	const keyed, hidden = "insert into event(a) values(1)", "insert into note values(1)"
	Run(t, Options{Configure: keepPower}, func(c *Cluster) {
		c.Leader().Exec("create table event(id integer primary key, a); create table note(a)")
		other := c.Admin()
		for _, test := range []struct {
			setting, begin, otherBegin, insert string
			pause                              time.Duration
			waits, conflicts                   bool
		}{
			{"always-concurrent", "begin immediate", "begin", keyed, lease / 2, true, false},
			{"always-concurrent", "begin", "", keyed, lease / 2, true, false},
			{"always-concurrent", "begin", concurrent, keyed, lease / 2, true, false},
			{"always-concurrent", "begin", "begin exclusive", keyed, lease / 2, false, true},
			{"always-concurrent", "begin", "begin", keyed, 2 * lease, true, false},
			{"always-concurrent", "begin", "begin", keyed, 7 * lease, false, true},
			{"always-concurrent", "begin", "", keyed, 2 * lease, false, true},
			{"concurrent", "begin", "begin", keyed, lease / 2, true, false},
			{"always-concurrent", "begin", "begin", hidden, lease / 2, false, false},
			{"always-concurrent", "begin", "begin", "insert into event values(-abs(random()), 1)",
				lease / 2, false, false},
			{"always-concurrent", concurrent, concurrent, keyed + " returning id", lease / 2, false, false},
		} {
			c.setTransactions(test.setting)
			for _, n := range []*Node{c.Leader(), c.Follower()} {
				c.Leader().Exec("create table brief(a); drop table brief") // in another schema, no table is contended
				client, ended := c.Client(n.number), make(chan error, 1)
				c.must(errors.Join(client.Exec(test.begin), client.Exec(test.insert)))
				go func() {
					if test.otherBegin == "" {
						ended <- other.Exec(test.insert)
						return
					}
					_, err := other.within(c.Context(), other.conn.Commit, test.otherBegin, test.insert)
					ended <- err
				}()
				time.Sleep(test.pause)
				waits := len(ended) == 0
				err := client.Exec("commit")
				if waits != test.waits || isConflict(err) != test.conflicts || err != nil && !test.conflicts {
					c.Errorf("%+v at %v: the other insert waits: %t, and the commit returns %v", test, n, waits, err)
				}
				c.must(<-ended)
			}
		}
	})
}

// insertSlowly runs a transaction that pauses after its insert, and reports whether it has committed.
func (c *Cluster) insertSlowly(client *Client, begin string, pause time.Duration, insert string) bool {
	if err := errors.Join(client.Exec(begin), client.Exec(insert)); err != nil {
		c.Errorf("%s: %v", insert, err)
	}
	time.Sleep(pause)
	err := client.Exec("commit")
	if err != nil && !isConflict(err) {
		c.Errorf("committing %s: %v", insert, err)
	}
	return err == nil
}

// expectNoGaps checks that the ids of a table are those of a file.
func (c *Cluster) expectNoGaps(table string) {
	c.Helper()
	rows, err := c.Leader().Query(driver.LevelLinearizable, "select max(id) - count(*) from "+table)
	c.must(err)
	if gaps := rows[0][0].(int64); gaps != 0 {
		c.Errorf("%s has skipped %d ids", table, gaps)
	}
}

// TestRetriedInsertCommits proves that a transaction under the setting is not overtaken for ever, whatever form its
// insert and the other write have.
func TestRetriedInsertCommits(t *testing.T) {
	t.Parallel()
	const (
		schema = `drop table if exists event; drop table if exists cause; create table event(%s, a);
			create table cause(a); insert into event(a) values(1), (2), (3);
			create trigger log after insert on cause begin insert into event(a) values(1); end`
		key         = "id integer primary key"
		plain, fire = "insert into event(a) values(1)", "insert into cause values(1)"
		with        = "with x as (select 1) insert into main.[Event](a) select * from x"
		short, long = lease / 2, 2 * lease
	)
	Run(t, Options{Configure: keepPower}, func(c *Cluster) {
		c.setTransactions("always-concurrent")
		client, other := c.Client(c.Follower().number), c.Admin()
		for _, test := range []struct {
			id, own, other string
			pause          time.Duration
			failures       int
		}{
			{key, plain, with, short, 0},
			{key, plain, plain, long, 1},
			{key + " autoincrement", plain, plain, long, 1},
			{key + " check(id > 0)", plain, plain, long, 1},
			{key, plain, fire, short, 1},
			{key, with, plain, long, 1},
			{key, "delete from cause; " + plain, plain, short, 1},
			{key, "insert or ignore into event(a) values(1)", plain, short, 1},
			{key, "replace into event(a) values(1)", fire, short, 2},
			{"b", plain, fire, long, 1},
			{"b", plain + "; select max(rowid) from event", plain, long, 1},
		} {
			c.must(client.Exec(fmt.Sprintf(schema, test.id)))
			for attempt := range test.failures + 1 {
				ended := make(chan error)
				time.AfterFunc(short/2, func() { ended <- other.Exec(test.other) })
				if got := c.insertSlowly(client, "begin", test.pause, test.own); got != (attempt == test.failures) {
					c.Errorf("%+v: attempt %d commits: %t", test, attempt, got)
				}
				c.must(<-ended)
			}
			if test.id != "b" {
				c.expectNoGaps("event")
			}
		}
	})
}

// TestPausingInsertsCommit proves that two transactions which pause after their inserts do not take the same id.
func TestPausingInsertsCommit(t *testing.T) {
	t.Parallel()
	Run(t, Options{Configure: keepPower}, func(c *Cluster) {
		c.setTransactions("always-concurrent")
		c.Leader().Exec("create table event(id integer primary key)")
		committed := make(chan bool)
		for _, client := range []*Client{c.Client(c.Leader().number), c.Client(c.Follower().number)} {
			go func() { committed <- c.insertSlowly(client, "begin", 4*lease, "insert into event values(null)") }()
		}
		if first, second := <-committed, <-committed; !first || !second {
			c.Errorf("the transactions commit: %t and %t", first, second)
		}
		c.expectNoGaps("event")
	})
}

// TestQueueHasNoConflict proves that a producer under the setting commits although a worker has deleted the newest
// row, and that a client which has seen that row finds the next one by polling.
func TestQueueHasNoConflict(t *testing.T) {
	t.Parallel()
	Run(t, Options{Configure: keepPower}, func(c *Cluster) {
		c.setTransactions("always-concurrent")
		producer, worker := c.Client(c.Follower().number), c.Admin()
		c.must(producer.Exec("create table job(id integer primary key, a); insert into job(a) values(1)"))
		for seen := 1; seen <= 3; seen++ {
			c.must(errors.Join(producer.Exec("begin"), producer.Exec("insert into job(a) values(1)"),
				worker.Exec("delete from job"), producer.Exec("commit")))
			rows, err := c.Leader().Query(driver.LevelLinearizable, fmt.Sprint("select id from job where id > ", seen))
			if err != nil || len(rows) != 1 {
				c.Errorf("after the id %d, polling finds %v: %v", seen, rows, err)
			}
		}
	})
}

// TestContendedIDs proves that a queue of inserts that is too long for turns costs at most one conflict, and that only
// the inserts into its table stop overlapping, for some minutes.
func TestContendedIDs(t *testing.T) {
	t.Parallel()
	const pause = lease * 4 / 5
	Run(t, Options{Configure: keepPower}, func(c *Cluster) {
		c.setTransactions("always-concurrent")
		for _, table := range "abc" {
			c.Leader().Exec(fmt.Sprintf("create table %c(id integer primary key, v)", table))
		}
		// expect runs a transaction for each letter of tables, which begin in this order.
		expect := func(begin, tables string, overlap bool, maxConflicts int32) {
			c.Helper()
			var clients []*Client
			for range tables {
				clients = append(clients, c.Client(c.Leader().number))
			}
			var group sync.WaitGroup
			var conflicts atomic.Int32
			began := time.Now()
			for i, table := range tables {
				insert := fmt.Sprintf("insert into `main`.`%c`(v) values(%d)", table, i)
				if begin == concurrent { // another text, which has had no conflict
					insert += " returning id"
				}
				group.Go(func() {
					if !c.insertSlowly(clients[i], begin, pause, insert) {
						conflicts.Add(1)
					}
				})
				time.Sleep(pause / 20)
			}
			group.Wait()
			if took := time.Since(began); (took < 2*pause) != overlap || conflicts.Load() > maxConflicts {
				c.Errorf("%s in %s: got %d conflicts in %v", begin, tables, conflicts.Load(), took)
			}
		}
		expect("begin", "abc", true, 0)
		expect("begin", "aaaaaaaaaaaaaa", false, 1)
		c.expectNoGaps("a")
		expect("begin", "ab", false, 0)
		expect("begin", "bc", true, 0)
		expect(concurrent, "aaa", true, 0)
		time.Sleep(5 * time.Minute)
		expect("begin", "abc", true, 0)
	})
}
