package whole

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/testcluster/internal/history"
)

// The tests of this file disturb a crowd of clients whose transactions follow each other's pending entries.

// apart is the round trip between members at which the crowd always has pending entries.
const apart = 10 * time.Millisecond

// keepPower configures a node whose power never fails. It runs faster, because the writes of SQLite need not be recorded.
func keepPower(_ int, config *db.Config) { db.MachineOf(config).SQLFault = nil }

// steady starts a crowd whose transactions must not fail. Its clients use the kinds in turn.
func (c *Cluster) steady(clients int, kinds ...Kind) (committed *atomic.Int64, stop func()) {
	committed = new(atomic.Int64)
	return committed, c.Crowd(clients, func(number int, client *Client) {
		kind := kinds[number%len(kinds)]
		if err := client.Do(kind, patience); err != nil {
			c.Errorf("%s of %s: %v", kind, client.name, err)
		}
		committed.Add(1)
	})
}

// TestPipelinedRate proves that 64 clients commit 2,500 transactions of an ORM per second with members that are 10 ms apart.
// If each transaction held the lock until it is applied, they would commit fewer than 100.
func TestPipelinedRate(t *testing.T) {
	t.Parallel()
	const clients, least, span = 64, 2500, 100 * time.Millisecond
	Run(t, Options{Configure: keepPower}, func(c *Cluster) {
		c.Network.Place(apart, 100*time.Microsecond)
		var committed atomic.Int64
		stop := c.Crowd(clients, func(_ int, client *Client) {
			if _, err := client.within(c.Context(), client.conn.Commit, pipelined, insert("created")+" returning id"); err != nil {
				c.Error(err)
			}
			committed.Add(1)
		})
		time.Sleep(3 * apart)
		before := committed.Load()
		time.Sleep(span)
		rate := (committed.Load() - before) * int64(time.Second/span)
		stop()
		if c.Logf("%d transactions per second", rate); rate < least {
			c.Errorf("%d transactions per second, want %d", rate, least)
		}
		if got, err := c.Admin().outcome("select count(*) from t"); got != fmt.Sprint(committed.Load()) {
			c.Errorf("%d transactions have stored %s rows, %v", committed.Load(), got, err)
		}
	})
}

// TestLoneTransactionTakesOneRound proves that a transaction whose first statement writes waits for the members only once.
func TestLoneTransactionTakesOneRound(t *testing.T) {
	t.Parallel()
	Run(t, Options{Configure: keepPower}, func(c *Cluster) {
		c.Network.Place(apart, 100*time.Microsecond)
		client := c.Client(c.Leader().number)
		c.must(client.Do(kindTransaction, patience)) // the first transaction of a term waits for a quorum
		for _, kind := range []Kind{kindTransaction, kindConcurrent} {
			begun := time.Now()
			if c.must(client.Do(kind, patience)); time.Since(begun) > apart*3/2 {
				c.Errorf("%s takes %v with members that are %v apart", kind, time.Since(begun), apart)
			}
		}
	})
}

// TestOtherWritersFailNoTransaction proves that a pipelined transaction commits behind requests of every kind, which include
// barriers and entries that fail.
func TestOtherWritersFailNoTransaction(t *testing.T) {
	t.Parallel()
	Run(t, Options{Configure: keepPower}, func(c *Cluster) {
		c.Network.Place(apart, 0)
		c.steady(3, kindTransaction)
		client := c.Client()
		for _, kind := range allKinds {
			if err := client.Do(kind, patience); err != nil && !isConflict(err) {
				c.Errorf("%s: %v", kind, err)
			}
		}
		c.AddNode().Start() // it is added and promoted
		c.Eventually("new voter", func() bool { return len(c.Leader().db.Status().Raft.Configuration.Voters) == 4 })
	})
}

// TestPipelinedHistory proves that one order explains the reads of transactions that follow each other's pending entries. The mutant
// chain-ignored runs it with a log that refuses some of these entries.
func TestPipelinedHistory(t *testing.T) {
	t.Parallel()
	Run(t, Options{Configure: keepPower}, func(c *Cluster) {
		c.Network.Place(apart, 0)
		var committed atomic.Int64
		c.Crowd(16, func(_ int, client *Client) {
			const text = 1 // an append to this list has the same result after any other, so only the chain protects the read
			client.requests++
			name := fmt.Sprint(client.name, "_", client.requests)
			r := &request{Client: client, kind: kindLists, name: name, begun: time.Now(), random: generator(0, name)}
			record := &history.Transaction{Client: name, Begin: c.History.now()}
			if r.endList(record, r.listTransaction(c.Context(), record, []listStep{c.Ledger.listAppend(text), listRead(text)})) == nil {
				committed.Add(1)
			}
		})
		c.Eventually("transactions", func() bool { return committed.Load() > 200 })
	})
}

// TestCancelledCommits proves that a client that stops waiting at any moment does not fail the transactions behind it.
func TestCancelledCommits(t *testing.T) {
	t.Parallel()
	Run(t, Options{Configure: keepPower}, func(c *Cluster) {
		c.Network.Place(apart, 0)
		_, stop := c.steady(4, kindTransaction)
		var failures atomic.Int64
		c.Crowd(3, func(number int, client *Client) {
			within := time.Duration(generator(uint64(client.requests), client.name).Int64N(int64(2 * apart)))
			if client.Do([]Kind{kindTransaction, kindConcurrent, kindSingle}[number], within) != nil { // the ledger records failures
				failures.Add(1)
			}
		})
		time.Sleep(25 * apart)
		if stop(); failures.Load() < 10 {
			c.Errorf("only %d requests were cancelled", failures.Load())
		}
	})
}

// TestCutAmongTransactions proves that a write that is repeated or abandoned after any frame does not fail the transactions
// behind it.
func TestCutAmongTransactions(t *testing.T) {
	t.Parallel()
	Run(t, Options{Configure: keepPower}, func(c *Cluster) {
		c.Network.Place(apart, 0)
		c.steady(2, kindTransaction)
		for _, kind := range []Kind{kindSingle, kindTransaction, kindConcurrent} {
			for _, direction := range []Direction{ToNode, ToClient} {
				for spared := 0; c.cut(kind, direction, spared, false, false); spared++ {
				}
			}
		}
	})
}

// TestPlannedChangesFailNoTransaction proves that a transfer of the leadership, a change of the cluster's time and a setting
// wait for the pending entries of 64 clients.
func TestPlannedChangesFailNoTransaction(t *testing.T) {
	t.Parallel()
	Run(t, Options{Configure: keepPower}, func(c *Cluster) {
		c.Network.Place(apart, 0)
		admin := c.Admin()
		committed, stop := c.steady(64, kindTransaction)
		for _, change := range []func(){
			func() { c.must(admin.Control("settime")) },
			func() { c.must(admin.Control("set", "cluster.replace_after=10m")) },
			c.Transfer,
		} {
			before := committed.Load()
			c.Eventually("transactions", func() bool { return committed.Load() > before+8 })
			change()
		}
		stop()
	})
}

// TestRevocationAmongTransactions proves that no transaction of a user commits after the user has lost the right to write.
func TestRevocationAmongTransactions(t *testing.T) {
	t.Parallel()
	const clients = 64
	Run(t, Options{Configure: keepPower}, func(c *Cluster) {
		admin := c.Admin()
		c.must(admin.Exec(itemSchema))
		first := c.user(c.Leader(), admin, "leaver", "write")
		c.Network.Place(apart, 0)
		var group sync.WaitGroup
		for number := range clients {
			client := first.Sibling()
			group.Go(func() {
				for {
					_, err := client.within(c.Context(), func(ctx context.Context) error {
						time.Sleep(time.Millisecond)
						return client.conn.Commit(ctx)
					}, begins[number%2], writeOther)
					if err != nil && !isConflict(err) {
						return
					}
				}
			})
		}
		time.Sleep(5 * apart)
		c.must(admin.Control("user", "remove", "leaver"))
		before, err := admin.outcome("select count(*) from other")
		c.must(err)
		group.Wait()
		c.must(admin.Do(kindTransaction, patience))
		if after, err := admin.outcome("select count(*) from other"); after != before || before == "0" {
			c.Errorf("the user had %s rows when it was removed, and now has %s, %v", before, after, err)
		}
	})
}

// TestWriterIsAlwaysInTransaction proves that checkpoints, the compaction of the log and the check of the disk work during a
// minute in which a transaction is open at any time.
func TestWriterIsAlwaysInTransaction(t *testing.T) {
	t.Parallel()
	const (
		logLimit, journalLimit = 1 << 20, 32 << 20
		reserve, spare         = 64 << 20, 2 << 20
		thought                = 250 * time.Millisecond
	)
	var free atomic.Int64
	free.Store(64 << 30)
	configure := func(node int, config *db.Config) {
		keepPower(node, config)
		config.LogMaxBytes, config.LogSegmentBytes, config.DiskReserve = logLimit, 0, reserve
		db.MachineOf(config).DiskSpace = func() (int64, int64, error) { return free.Load(), 64 << 30, nil }
	}
	Run(t, Options{Nodes: 1, Configure: configure}, func(c *Cluster) {
		admin, n := c.Admin(), c.Leader()
		c.must(admin.Exec(fmt.Sprintf("create table large(b); insert into large values(1); create table spare as select zeroblob(%d)", spare)))
		write := fmt.Sprintf("update large set b = randomblob(200000) where '%s' <> ''", strings.Repeat("x", 10_000))
		var committed atomic.Int64
		stop := c.Crowd(2, func(_ int, client *Client) {
			if _, err := client.within(c.Context(), func(ctx context.Context) error {
				time.Sleep(thought)
				return client.conn.Commit(ctx)
			}, pipelined, write); err != nil {
				c.Errorf("after %d transactions: %v", committed.Load(), err)
				time.Sleep(time.Minute)
			}
			committed.Add(1)
		})
		for second := range 60 {
			switch second {
			case 45:
				c.must(admin.Exec("drop table spare"))
			case 50:
				free.Store(reserve * 3 / 2) // the node must find the unused pages, and return them to the file system
			}
			time.Sleep(time.Second)
			if log, journal := n.logBytes(), n.fileBytes("main.sqlite-wal"); log > logLimit || journal > journalLimit {
				c.Fatalf("after %d s the log has %d bytes, and that of SQLite %d", second, log, journal)
			}
		}
		if size := n.fileBytes("main.sqlite"); size > spare/2 {
			c.Errorf("the database file still has %d bytes", size)
		}
		stop()
		if least := int64(time.Minute/thought) * 9 / 10; committed.Load() < least {
			c.Errorf("%d transactions, want %d", committed.Load(), least)
		}
		free.Store(reserve / 4)
		c.Eventually("refusal for a full disk", func() bool { return errors.Is(admin.Do(kindTransaction, patience), driver.ErrDiskFull) })
		free.Store(64 << 30)
		c.Eventually("room", func() bool { return admin.Do(kindTransaction, patience) == nil })
	})
}

// fileBytes returns the size of a file of the database.
func (n *Node) fileBytes(name string) int64 {
	files, err := filepath.Glob(filepath.Join(n.Dir(), "db", "*", name))
	n.cluster.must(err)
	info, err := os.Stat(files[0])
	n.cluster.must(err)
	return info.Size()
}
