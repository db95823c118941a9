package whole

import (
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/driver"
)

// A session moves to the leader for a transaction that may write, unless its configuration chooses the node.
func TestTransactionsGoToLeader(t *testing.T) {
	Start(t, Options{}, func(c *Cluster) {
		c.Leader().Exec("create table t(a)")
		for name, test := range map[string]struct {
			config    driver.Config
			addresses int
			readOnly  bool
			moves     bool
		}{
			"default":     {driver.Config{}, 2, false, true},
			"immediate":   {driver.Config{TxLock: driver.TxLockImmediate}, 2, false, true},
			"concurrent":  {driver.Config{TxLock: driver.TxLockConcurrent}, 2, false, true},
			"lazy":        {driver.Config{TxLock: driver.TxLockLazy, RepeatTransactions: true}, 2, false, true},
			"stand-in":    {driver.Config{TxLock: "standin", RepeatTransactions: true}, 2, false, true},
			"read-only":   {driver.Config{}, 2, true, false},
			"one address": {driver.Config{}, 1, false, false},
			"target=any":  {driver.Config{Target: driver.TargetAny}, 2, false, false},
			"spread":      {driver.Config{Spread: true}, 2, false, false},
		} {
			for _, n := range c.Nodes() {
				if n != c.Leader() && len(test.config.Addresses) < test.addresses {
					test.config.Addresses = append(test.config.Addresses, n.Address())
				}
			}
			conn, err := c.Connector(test.config).Open(c.Context())
			c.must(err)
			run := func(sql string) {
				results, err := conn.Execute(c.Context(), driver.Request{SQL: sql})
				c.must(err)
				c.must(results.Close())
			}
			if run("insert into t values(1)"); conn.Leads() {
				c.Errorf("%s: a single write has moved the session", name)
			}
			c.must(conn.BeginTransaction(c.Context(), driver.TxOptions{ReadOnly: test.readOnly}))
			if run("select count(*) from t"); !test.readOnly {
				run("insert into t values(2)")
			}
			if conn.Leads() != test.moves {
				c.Errorf("%s: the transaction runs at node %d, and %d leads", name, conn.Node(), conn.Leader())
			}
			c.must(conn.Commit(c.Context()))
			if test.moves {
				c.Transfer()
				time.Sleep(time.Second)
				run("select 1") // its answer brings the news
				if run("select 1"); conn.Address() != c.Leader().Address() {
					c.Errorf("%s: the session has not followed the next leader", name)
				}
			}
			c.must(conn.Close())
		}
	})
}
