package whole

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/driver"
)

// TestSnapshotsLeaveReaders proves that transactions with snapshots cannot stop the reads that their end may need.
func TestSnapshotsLeaveReaders(t *testing.T) {
	t.Parallel()
	const readers = 4
	configure := func(_ int, config *db.Config) { config.MaxReaders = readers }
	Run(t, Options{Configure: configure}, func(c *Cluster) {
		leader := c.Leader().number
		lazy := func() *Client { return c.ClientWith(driver.Config{TxLock: driver.TxLockLazy}, leader) }
		ctx, cancel := context.WithTimeout(c.Context(), 3*time.Second)
		defer cancel()
		writer := lazy()
		c.must(errors.Join(writer.Exec("begin"), writer.Exec("select random()")))
		ended, release := make(chan error), make(chan struct{})
		for range 2 * readers {
			client := lazy()
			go func() {
				_, err := client.within(c.Context(), func(ctx context.Context) error {
					<-release
					return client.conn.Commit(ctx)
				}, "begin", "select 1")
				ended <- err
			}()
		}
		time.Sleep(held)
		for _, request := range []driver.Request{{SQL: "select 1"}, {SQL: "select 1; select 2", Atomic: true}} {
			if _, err := lazy().execute(ctx, request); err != nil {
				c.Errorf("%s: %v", request.SQL, err)
			}
		}
		// After a random number, the driver needs a snapshot while it holds the write lock.
		if _, err := writer.execute(ctx, driver.Request{SQL: "create table fresh(a)"}); err != nil {
			c.Errorf("the first write: %v", err)
		}
		c.must(writer.Exec("rollback"))
		close(release)
		for range 2 * readers {
			c.must(<-ended)
		}
	})
}

// TestSnapshotsGetAllReaders proves that a node serves as many transactions at once as its limit says.
func TestSnapshotsGetAllReaders(t *testing.T) {
	t.Parallel()
	const readers = 8
	Run(t, Options{Configure: func(_ int, config *db.Config) { config.MaxReaders = readers }}, func(c *Cluster) {
		for range readers {
			client := c.ClientWith(driver.Config{TxLock: driver.TxLockLazy}, c.Leader().number)
			c.must(errors.Join(client.Exec("begin"), client.Exec("select 1")))
			defer func() { c.must(client.Exec("commit")) }()
		}
	})
}

// TestLazyWriteSeesPendingCommit proves that a commit that is still being replicated counts as a write after a
// read that the driver cannot repeat.
func TestLazyWriteSeesPendingCommit(t *testing.T) {
	t.Parallel()
	Run(t, Options{Configure: keepPower}, func(c *Cluster) {
		c.must(c.Admin().Exec(itemSchema))
		p := c.preparePending(late)
		client := c.ClientWith(driver.Config{TxLock: driver.TxLockLazy}, p.leader.number)
		const large = "select (" + countItems + "), zeroblob(1 << 20) from (values (1), (2), (3))"
		c.must(errors.Join(client.Exec("begin"), client.Exec(large)))
		p.begin()
		if err := client.Exec(writeOther); !isConflict(err) {
			c.Errorf("got %v, want a conflict", err)
		}
		client.leave()
		p.end("the other writer")
	})
}
