package session_test

import (
	"errors"
	"testing"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/testcluster/whole"
)

// A correct statement cannot be prepared in a transaction that has lost its lock. A program that took this for an
// error of the statement would skip it, instead of repeating the transaction.
func TestPrepareInLostTransaction(t *testing.T) {
	whole.Start(t, whole.Options{Nodes: 1}, func(c *whole.Cluster) {
		idle := c.Client()
		must(c, idle.Exec("create table t(a)"))
		must(c, idle.Exec("begin immediate"))
		must(c, c.Client().Exec("insert into t values ('overtakes')"))
		_, err := idle.Conn().Describe(c.Context(), "insert into t values ('late')")
		failed, is := errors.AsType[*driver.Error](err)
		if !is || failed.Class == driver.ClassSQL || failed.Retry != driver.RetryTransaction {
			c.Errorf("preparing returns %#v, want an error of the whole transaction", err)
		}
	})
}
