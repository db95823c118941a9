package whole

import (
	"cmp"
	"database/sql"
	"errors"
	"fmt"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/sqlite"
)

// TestSessionKeepsWhatTransactionSaw proves that a read at level session at a lagging node has each row that a transaction of the client
// has shown, by a result or by an error. The leader has applied the row, but not the entry of another database in the same batch.
func TestSessionKeepsWhatTransactionSaw(t *testing.T) {
	t.Parallel()
	const count, duplicate = "select count(*) from seen", "into seen values(1)"
	tests := []struct {
		// before is executed in the transaction before the row is written. Its result is not provisional.
		before, statement, want, end string
		// provisional executes the statement before the row is committed.
		provisional bool
	}{
		{statement: count, want: "1", end: "commit"},
		{statement: count, want: "1", end: "rollback"},
		{statement: insert("own") + " returning (" + count + ")", want: "1", end: "rollback", provisional: true},
		{statement: "insert " + duplicate, want: "not unique", end: "rollback"},
		{statement: "insert or rollback " + duplicate, want: "not unique"},
		{before: "delete from parent", statement: "commit", want: "FOREIGN KEY constraint failed", end: "rollback"},
	}
	var slow atomic.Pointer[sync.WaitGroup] // delays the writes of the named database
	configure := func(_ int, config *db.Config) {
		db.MachineOf(config).SQLFault = func(op sqlite.FaultOp, file string, _ int64, _ int) int {
			if wait := slow.Load(); wait != nil && op == sqlite.FaultWrite && filepath.IsAbs(file) {
				wait.Wait()
			}
			return 0
		}
	}
	Run(t, Options{Nodes: 2, Learners: 1, Databases: []string{"other"}, Configure: configure}, func(c *Cluster) {
		leader, lagging := c.Node(1), c.Node(2)
		first, second := c.Client(leader.number), c.Client(leader.number)
		other := c.ClientWith(driver.Config{Database: "other"}, leader.number)
		c.must(first.Exec(`create table parent(a primary key); insert into parent values(1);
			create table seen(a unique references parent deferrable initially deferred)`))
		for _, test := range tests {
			c.must(first.Exec("delete from seen"))
			c.catchUp(lagging)
			client := c.ClientWith(driver.Config{NoDiscovery: true}, lagging.number)
			c.must(client.Exec(concurrent))
			_, err := client.execute(c.Context(), driver.Request{SQL: cmp.Or(test.before, "select 1"), Level: driver.LevelLinearizable})
			c.must(err)
			look := func() {
				if got, err := client.outcome(test.statement); got != test.want {
					c.Errorf("%s returns %q, %v", test.statement, got, err)
				}
			}

			var batch, writers sync.WaitGroup
			batch.Add(1)
			slow.Store(&batch)
			catchUp, store := lagging.disk.hang(), leader.disk.hang()
			for _, write := range []func() error{
				func() error { return first.Do(kindSingle, patience) }, // the others share the next sync
				func() error { return second.Exec("insert " + duplicate) },
				func() error { return other.Do(kindSingle, patience) },
			} {
				writers.Go(func() {
					if err := write(); err != nil {
						c.Error(err)
					}
				})
				time.Sleep(apart)
			}
			if test.provisional {
				look()
			}
			store()
			time.Sleep(apart)
			time.AfterFunc(held, batch.Done)
			time.AfterFunc(2*held, catchUp)

			if !test.provisional {
				look()
			}
			if test.end != "" {
				c.must(client.Exec(test.end))
			}
			if got, err := client.outcome(count); got != "1" {
				c.Errorf("after %q and %q the client finds %s rows, %v", test.statement, test.end, got, err)
			}
			writers.Wait()
			time.Sleep(2 * held)
		}
	})
}

// TestLinearizableIsolationOfReader proves that sql.LevelLinearizable selects its level also for a user who may only read.
func TestLinearizableIsolationOfReader(t *testing.T) {
	atRelays(t, func(c *Cluster, relay *Node) {
		writer := c.Client(c.Leader().number)
		pool := sql.OpenDB(c.user(relay, c.Admin(), "reader", "read").connector)
		defer pool.Close()
		for i, readOnly := range []bool{false, true} {
			time.AfterFunc(held, relay.disk.hang())
			c.must(writer.Do(kindSingle, patience))
			tx, err := pool.BeginTx(c.Context(), &sql.TxOptions{Isolation: sql.LevelLinearizable, ReadOnly: readOnly})
			c.must(err)
			var got string
			c.must(errors.Join(tx.QueryRow("select count(*) from t").Scan(&got), tx.Commit()))
			if got != fmt.Sprint(i+1) {
				c.Errorf("with ReadOnly=%t the transaction finds %s of %d rows", readOnly, got, i+1)
			}
			time.Sleep(held)
		}
	})
}
