package whole

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/sqlite"
)

// longWrite changes about 50 pages, which are 100 writes to SQLite's log.
const longWrite = "insert into large with recursive c(i) as (select 1 union all select i+1 from c where i < 200) select zeroblob(1000) from c"

// slowness contains the time that each write to the database takes on the nodes 1 to 3. It makes an entry long in virtual time.
type slowness [4]atomic.Int64

// set sets the duration of longWrite on some nodes.
func (s *slowness) set(d time.Duration, nodes ...int) {
	for _, number := range nodes {
		s[number].Store(int64(d / 100))
	}
}

// runLong runs a test on a cluster with the table of longWrite, which must be executed exactly once.
func runLong(t *testing.T, test func(*Cluster, *slowness)) {
	slow := new(slowness)
	Run(t, Options{Configure: func(node int, config *db.Config) {
		fault := db.MachineOf(config).SQLFault
		db.MachineOf(config).SQLFault = func(op sqlite.FaultOp, file string, offset int64, n int) int {
			if op == sqlite.FaultWrite && strings.HasSuffix(file, "-wal") {
				time.Sleep(time.Duration(slow[node].Load()))
			}
			return fault(op, file, offset, n)
		}
	}}, func(c *Cluster) {
		c.must(c.Admin().Exec("create table large(a); create table small(a)"))
		c.allReady("at the beginning")
		time.Sleep(time.Second)
		defer slow.set(0, 1, 2, 3)
		test(c, slow)
		slow.set(0, 1, 2, 3)
		if rows, err := c.Admin().Query("select count(*) from large"); err != nil || fmt.Sprint(rows) != "[[200]]" {
			c.Errorf("the table has %v rows: %v", rows, err)
		}
	})
}

// background executes requests without a deadline. stages may be read after the result has arrived.
func (c *Client) background(requests ...driver.Request) (done chan error, stages *[]string) {
	done, stages = make(chan error, 1), new([]string)
	ctx := driver.WithProgress(context.Background(), func(p driver.Progress) { *stages = append(*stages, p.Stage) })
	go func() {
		var err error
		for _, r := range requests {
			if _, err = c.execute(ctx, r); err != nil {
				break
			}
		}
		done <- err
	}()
	return done, stages
}

// refusedAsBusy fails the test unless a write of the client fails with busy.
func (c *Client) refusedAsBusy(when string) {
	c.cluster.Helper()
	if _, err := c.execute(context.Background(), driver.Request{SQL: "insert into small values(1)"}); !errors.Is(err, driver.ErrBusy) {
		c.cluster.Errorf("a write %s: %v", when, err)
	}
}

// While the nodes execute a long entry, its client waits and sees progress, they are ready and answer reads at
// level session, and other writers fail with busy and change nothing.
func TestLongEntry(t *testing.T) {
	heavy := []driver.Request{{SQL: longWrite, Heavy: true}}
	transaction := []driver.Request{{SQL: "begin"}, {SQL: longWrite}, {SQL: "commit"}}
	for name, test := range map[string]struct {
		requests []driver.Request
		relayed  bool
		timeout  time.Duration
	}{
		"heavy":                          {heavy, false, 0},
		"heavy, relayed, busy_timeout":   {heavy, true, time.Second},
		"transaction, relayed":           {transaction, true, 0},
		"transaction, with busy_timeout": {transaction, false, time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			runLong(t, func(c *Cluster, slow *slowness) {
				at := c.Leader()
				if test.relayed {
					at = c.Follower()
				}
				client := c.ClientWith(driver.Config{Timeout: test.timeout}, at.number)
				writers := []*Client{c.ClientWith(driver.Config{Timeout: time.Second}, c.Leader().number), c.Client(c.Follower().number)}
				reader := c.ClientWith(driver.Config{Level: driver.LevelSession}, c.Follower().number)
				slow.set(25*time.Second, 1, 2, 3)
				begun := time.Now()
				done, stages := client.background(test.requests...)
				for _, w := range writers {
					time.Sleep(time.Second)
					w.refusedAsBusy("during the entry")
				}
				for _, n := range c.running() {
					if err := n.db.Ready(c.Context(), 500*time.Millisecond); err != nil {
						c.Errorf("%v after %v: %v", n, time.Since(begun), err)
					}
				}
				if rows, err := reader.Query("select count(*) from large"); err != nil || fmt.Sprint(rows) != "[[0]]" {
					c.Errorf("a read during the entry: %v, %v", rows, err)
				}
				weak := driver.Request{SQL: "select count(*) from large", Level: driver.LevelLinearizable, Acknowledged: true}
				if results, err := reader.execute(c.Context(), weak); err != nil || fmt.Sprint(results[0].rows) != "[[0]]" {
					c.Errorf("a read of the acknowledged writes: %v, %v", results, err)
				}
				c.must(<-done)
				if took := time.Since(begun); took < 20*time.Second || len(*stages) < 15 {
					c.Errorf("%d reports in %v", len(*stages), took)
				}
				if rows, err := client.Query("select count(*) from small"); err != nil || fmt.Sprint(rows) != "[[0]]" {
					c.Errorf("the refused writes have left %v rows: %v", rows, err)
				}
			})
		})
	}
}

// A follower that executes a long entry later than the leader lets its clients wait, and verify waits for it.
func TestLongEntryOnSlowFollower(t *testing.T) {
	runLong(t, func(c *Cluster, slow *slowness) {
		follower := c.Follower()
		client, admin := c.ClientWith(driver.Config{Level: driver.LevelLocal}, follower.number), c.ClientWith(driver.Config{Timeout: time.Second})
		strict := c.ClientWith(driver.Config{Level: driver.LevelLinearizable}, follower.number)
		slow.set(45*time.Second, follower.number)
		written, _ := client.background(driver.Request{SQL: longWrite, Heavy: true})
		time.Sleep(time.Second)
		read, _ := strict.background(driver.Request{SQL: "select count(*) from large"})
		weak := driver.Request{SQL: "select count(*) from large", Level: driver.LevelLinearizable, Acknowledged: true}
		if results, err := strict.Sibling().execute(c.Context(), weak); err != nil || fmt.Sprint(results[0].rows) != "[[200]]" || len(read) > 0 {
			c.Errorf("a read of the acknowledged writes: %v, %v", results, err)
		}
		var stages []string
		ctx := driver.WithProgress(c.Context(), func(p driver.Progress) { stages = append(stages, p.Stage) })
		results, err := collect(admin.conn.Control(ctx, "verify"))
		c.must(err)
		for _, row := range results[0].rows {
			if row[6] != "equal" {
				c.Errorf("verify: %v", row)
			}
		}
		if !slices.Contains(stages, "hashing on all nodes") {
			c.Errorf("verify has reported %q", stages)
		}
		c.must(errors.Join(<-written, <-read))
	})
}

// A session begins with the age of the cluster on its node, which is ahead of a leader that applies entries later.
func TestNewSessionAtSlowLeader(t *testing.T) {
	runLong(t, func(c *Cluster, slow *slowness) {
		follower := c.Follower()
		slow.set(time.Second, c.Leader().number)
		written, _ := c.Admin().background(driver.Request{SQL: longWrite})
		time.Sleep(200 * time.Millisecond)
		committed, _ := c.Client(follower.number).background(
			driver.Request{SQL: "begin concurrent"}, driver.Request{SQL: "insert into small values(1)"}, driver.Request{SQL: "commit"})
		c.must(errors.Join(<-written, <-committed))
	})
}

// If the leader is lost during a long entry, its client receives the result from the next one, where other writers are not
// proposed.
func TestLongEntryOutlivesLeader(t *testing.T) {
	for name, requests := range map[string][]driver.Request{
		"heavy":       {{SQL: longWrite, Heavy: true}},
		"transaction": {{SQL: "begin"}, {SQL: longWrite}, {SQL: "commit"}},
	} {
		t.Run(name, func(t *testing.T) {
			runLong(t, func(c *Cluster, slow *slowness) {
				leader, follower := c.Leader(), c.Follower()
				client, writer := c.Client(follower.number), c.ClientWith(driver.Config{Timeout: time.Second}, follower.number)
				slow.set(40*time.Second, 1, 2, 3)
				done, _ := client.background(requests...)
				time.Sleep(12 * time.Second)
				c.Network.Cut(Apart(leader.number), 0)
				time.Sleep(3 * time.Second)
				writer.refusedAsBusy("at the next leader")
				c.must(<-done)
				c.Network.Heal()
			})
		})
	}
}

// An entry that makes no progress is not long but stuck: its client stops waiting, and the nodes are not ready.
func TestStuckEntry(t *testing.T) {
	runLong(t, func(c *Cluster, slow *slowness) {
		client := c.Client(c.Leader().number)
		slow.set(100*40*time.Second, 1, 2, 3)
		done, _ := client.background(driver.Request{SQL: longWrite, Heavy: true})
		time.Sleep(15 * time.Second)
		for _, n := range c.running() {
			if n.db.Ready(c.Context(), 5*time.Second) == nil {
				c.Errorf("%v is ready", n)
			}
		}
		time.Sleep(20 * time.Second)
		if len(done) == 0 {
			c.Error("the client still waits")
		}
		slow.set(0, 1, 2, 3)
		if err := <-done; !errors.Is(err, driver.ErrOutcomeUnknown) {
			c.Errorf("the client receives %v", err)
		}
	})
}

// sql.transaction_time ends a transaction only if another writer waits, and never an administrator's migration.
func TestTransactionTime(t *testing.T) {
	Run(t, Options{}, func(c *Cluster) {
		holder, writer := c.Client(c.Follower().number), c.Client()
		c.must(holder.Exec("create table small(a)"))
		// work lets a transaction work for some seconds, during the last two of which another writer may wait.
		work := func(first string, seconds int, waits bool) (err error) {
			c.must(holder.Exec("begin; " + first))
			for left := seconds; left > 0 && err == nil; left-- {
				if left == 2 && waits {
					done, _ := writer.background(driver.Request{SQL: "insert into small values(1)"})
					defer func() { c.must(<-done) }()
				}
				time.Sleep(time.Second)
				err = holder.Exec("insert into small values(2)")
			}
			return errors.Join(err, holder.Exec("commit"))
		}
		const write = "insert into small values(0)"
		c.must(work(write, 32, false))
		c.must(work(write, 5, true))
		c.must(writer.Control("set", "sql.transaction_time=2s"))
		c.must(work(write, 5, false))
		c.must(work("create index i on small(a)", 5, true))
		if err := work(write, 5, true); !errors.Is(err, driver.ErrBusy) || !strings.Contains(err.Error(), "rsqld set sql.transaction_time") {
			c.Errorf("a transaction that blocks a writer for too long: %v", err)
		}
	})
}
