package whole

import (
	"testing"

	"github.com/rsqld/rsqld/db/driver"
)

// The results of a transaction may depend on the execution version, so it must not commit under another one.
func TestSwitchEndsConcurrentTransactions(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"default", "shop"} {
		t.Run(name, func(t *testing.T) {
			Start(t, Options{Nodes: 1}, func(c *Cluster) {
				admin := c.Admin()
				c.must(admin.Control("database", "create", "shop"))
				pool := c.poolAt(c.Node(1), driver.Config{Database: name}, false)
				defer pool.Close()
				_, err := pool.Exec("create table t(a)")
				c.must(err)
				tx, err := pool.BeginTx(driver.WithTxLock(c.Context(), driver.TxLockConcurrent), nil)
				c.must(err)
				_, err = tx.Exec("insert into t values (1)")
				c.must(err)
				c.must(admin.Control("upgrade", "back"))
				if err := tx.Commit(); !driver.IsRetryable(err) {
					c.Errorf("the commit returns %v", err)
				}
			})
		})
	}
}
