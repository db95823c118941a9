package whole

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/driver"
)

// The tests of this file prove that a node that relays requests behaves like the leader.

// atRelays runs a test with a follower, and with a learner.
func atRelays(t *testing.T, test func(c *Cluster, relay *Node)) {
	t.Helper()
	t.Parallel()
	t.Run("follower", func(t *testing.T) {
		t.Parallel()
		Run(t, Options{Seed: *firstSeed, Configure: keepPower}, func(c *Cluster) { test(c, c.Follower()) })
	})
	t.Run("learner", func(t *testing.T) {
		t.Parallel()
		Run(t, Options{Seed: *firstSeed, Nodes: 2, Learners: 1, Configure: keepPower}, func(c *Cluster) { test(c, c.Node(2)) })
	})
}

// manyRows returns a query with so many rows of 1,000 bytes.
func manyRows(count int) string {
	return fmt.Sprintf("with recursive n(i) as (select 1 union all select i + 1 from n limit %d) select zeroblob(1000) from n", count)
}

// Requests that wait for the write lock during a planned stop of their node succeed at another one, or ask for a repetition of their
// transaction.
func TestStopOfRelay(t *testing.T) {
	atRelays(t, func(c *Cluster, relay *Node) {
		leader := c.Leader()
		tests := []struct {
			name string
			// before contains the statements before another client takes the lock, and waiting the request after that.
			before  []string
			waiting driver.Request
			// rows is the number of rows that it writes at another node, unless it fails with a retry.
			rows  int
			retry driver.Retry
		}{
			{"single", nil, driver.Request{SQL: insert("single")}, 1, ""},
			{"atomic", nil, driver.Request{SQL: insert("atomic") + ";" + insert("atomic"), Atomic: true}, 2, ""},
			{"script", nil, driver.Request{SQL: insert("script") + ";" + insert("script")}, 2, ""},
			{"immediate", nil, driver.Request{SQL: "begin immediate"}, 0, ""},
			{"first", []string{pipelined}, driver.Request{SQL: insert("first")}, 0, driver.RetrySame},
			{"second", []string{concurrent, insert("second")}, driver.Request{SQL: insert("second")}, 0, driver.RetryTransaction},
			{"read", []string{concurrent, insert("read")}, driver.Request{SQL: "select count(*) from t"}, 0, driver.RetryTransaction},
			{"commit", []string{concurrent, insert("commit")}, driver.Request{SQL: "commit"}, 0, driver.RetryTransaction},
		}
		var clients []*Client
		for _, test := range tests {
			client := c.Client(relay.number, leader.number)
			for _, text := range test.before {
				c.must(client.Exec(text))
			}
			clients = append(clients, client)
		}
		holder := c.Client(leader.number)
		c.must(holder.Exec("begin immediate"))
		var group sync.WaitGroup
		for i, test := range tests {
			group.Go(func() {
				_, err := clients[i].execute(c.Context(), test.waiting)
				failed, is := errors.AsType[*driver.Error](err)
				if is && (failed.Retry != test.retry || failed.Class != driver.ClassShuttingDown) || !is && (err != nil || test.retry != "") {
					c.Errorf("%s returns %#v", test.name, err)
				}
				clients[i].Close()
			})
		}
		time.Sleep(held)
		relay.Stop()
		c.must(holder.Exec("commit"))
		group.Wait()
		for _, test := range tests {
			got, err := holder.outcome(fmt.Sprintf("select count(*) from t where name = '%s'", test.name))
			if got != fmt.Sprint(test.rows) {
				c.Errorf("%s has written %s rows, %v", test.name, got, err)
			}
		}
	})
}

// A script that a planned stop ends between two statements reports this cause, and must not be repeated.
func TestStopOfRelayWithinScript(t *testing.T) {
	t.Parallel()
	Run(t, Options{Seed: *firstSeed, Configure: keepPower}, func(c *Cluster) {
		leader, relay := c.Leader(), c.Follower()
		client, first, second := c.Client(relay.number, leader.number), c.Client(leader.number), c.Client(leader.number)
		c.must(first.Exec("begin immediate"))
		ended, locked := make(chan error, 1), make(chan error, 1)
		go func() { ended <- client.Exec(insert("a") + ";" + insert("b")) }()
		time.Sleep(held)
		go func() { locked <- second.Exec("begin immediate") }()
		time.Sleep(held)
		c.must(errors.Join(first.Exec("commit"), <-locked))
		relay.Stop()
		c.must(second.Exec("commit"))
		err := <-ended
		failed, is := errors.AsType[*driver.Error](err)
		if !is || failed.Class != driver.ClassShuttingDown || failed.Retry != driver.RetryNever || !strings.Contains(failed.SQL, "'b'") {
			c.Errorf("the script returns %#v", failed)
		}
		if got, err := first.outcome("select group_concat(name) from t"); got != "a" {
			c.Errorf("the script has written %q, %v", got, err)
		}
	})
}

// A read that is cancelled, or passes its deadline, leaves its transaction open, although its rows take longer than a relay waits for
// the confirmation: because the network is slow, or the client.
func TestCancelledReadKeepsTransaction(t *testing.T) {
	atRelays(t, func(c *Cluster, relay *Node) {
		tests := []struct {
			begin string
			want  error
			// lasting is the time until the context ends, and pause that until the client reads the rows.
			lasting, pause time.Duration
		}{
			{pipelined, context.Canceled, 10 * time.Millisecond, 0},
			{concurrent, context.Canceled, 150 * time.Millisecond, 0},
			{pipelined, context.DeadlineExceeded, 150 * time.Millisecond, 0},
			{pipelined, context.Canceled, 800 * time.Millisecond, 1500 * time.Millisecond},
		}
		c.Network.Throttle(Between(c.Leader().number, relay.number), 1<<20)
		client := c.Client(relay.number)
		for _, test := range tests {
			c.must(errors.Join(client.Exec(test.begin), client.Exec(insert("kept"))))
			ctx, cancel := context.WithTimeout(c.Context(), test.lasting)
			defer cancel()
			if test.want == context.Canceled {
				ctx, cancel = context.WithCancel(c.Context())
				time.AfterFunc(test.lasting, cancel)
			}
			results, err := client.conn.Execute(ctx, driver.Request{SQL: manyRows(4000)})
			time.Sleep(test.pause)
			if _, err := collect(results, err); !errors.Is(err, test.want) {
				c.Errorf("%v: the read ends with %v", test, err)
			}
			if err := client.conn.Commit(c.Context()); err != nil {
				c.Errorf("%v: the commit returns %v", test, err)
			}
		}
		if got, err := c.Admin().outcome("select count(*) from t"); got != fmt.Sprint(len(tests)) {
			c.Errorf("%s transactions have committed, %v", got, err)
		}
	})
}

// A relayed transaction loses the lock after the idle limit, although each writer waits only briefly, and also if its client does not
// read its rows. Its error is that of a conflict.
func TestIdleAtRelay(t *testing.T) {
	atRelays(t, func(c *Cluster, relay *Node) {
		holder, writer := c.Client(relay.number), c.Client(c.Leader().number)
		for _, unread := range sized([]int{1}, []int{1, 20_000}) { // more than the buffers of the streams hold
			c.must(errors.Join(holder.Exec(pipelined), holder.Exec(insert("lost"))))
			results, err := holder.conn.Execute(c.Context(), driver.Request{SQL: manyRows(unread)})
			c.must(err)
			begun := time.Now()
			c.Eventually("write", func() bool { return writer.Do(kindSingle, 2*time.Second) == nil })
			if took := time.Since(begun); took < 5*time.Second-held || took > 6*time.Second {
				c.Errorf("with %d unread rows, a write succeeds after %v", unread, took)
			}
			c.must(results.Close())
			err = holder.conn.Commit(c.Context())
			if failed, _ := errors.AsType[*driver.Error](err); !isConflict(err) || failed.ExtendedCode != 517 {
				c.Errorf("with %d unread rows, the commit returns %#v", unread, err)
			}
		}
	})
}

// The statements of a transaction do not wait for the disk of the node that relays them. Later the node refuses transactions.
func TestTransactionAtStalledRelay(t *testing.T) {
	atRelays(t, func(c *Cluster, relay *Node) {
		leader := c.Leader()
		direct, relayed := c.Client(leader.number), c.Client(relay.number, leader.number)
		defer relay.disk.hang()()
		c.must(direct.Do(kindSingle, patience))
		begun := time.Now()
		for _, text := range []string{pipelined, insert("a"), insert("b") + ";" + insert("c"), "savepoint s", "rollback"} {
			c.must(relayed.Exec(text))
		}
		if took := time.Since(begun); took > held {
			c.Errorf("the transaction takes %v", took)
		}
		time.Sleep(8*time.Second + held) // the limit is 5 s, and the node looks at its log every 2 s
		c.must(relayed.Exec("begin immediate"))
		if at := relayed.conn.Node(); at != uint64(leader.db.ID()) {
			c.Errorf("a transaction begins at node %d", at)
		}
		c.must(relayed.Exec("rollback"))
	})
}

// A commit that waits for the lock while its leader steps down says once that the transaction was not committed.
func TestCommitAtFormerLeader(t *testing.T) {
	t.Parallel()
	Run(t, Options{Seed: *firstSeed, Configure: keepPower}, func(c *Cluster) {
		leader := c.Leader().number
		client, holder := c.Client(leader), c.Client(leader)
		c.must(errors.Join(client.Exec(concurrent), client.Exec(insert("lost")), holder.Exec("begin immediate")))
		c.Network.Cut(Apart(leader), 0)
		if err := client.Exec("commit"); !mayRepeat(err) || strings.Count(err.Error(), "was not committed") != 1 {
			c.Errorf("the commit returns %v", err)
		}
	})
}
