package session_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/testcluster/whole"
)

// A node learns the size of the returned rows only after it has applied a write. If it has no memory for them, the
// error must not be busy, after which a client would execute the write again.
func TestNoMemoryForRowsOfWrite(t *testing.T) {
	whole.Start(t, whole.Options{Nodes: 1}, func(c *whole.Cluster) {
		client := c.Client()
		must(c, client.Exec("create table t(a)"))
		free := exhaustMemory(c.Leader())
		err := client.Exec(largeWrite)
		free()
		failed, is := errors.AsType[*driver.Error](err)
		if !is || failed.Class != driver.ClassExecuted {
			c.Errorf("the write returns %v, want the class %v", err, driver.ClassExecuted)
		}
		expectRows(c, "[[large]]")
	})
}

// The text of a request with a key cannot be prepared now, but an earlier attempt may still be executed. That error is
// final only after an entry has excluded this, which here waits in vain for the transaction that creates the table.
func TestFailedAbandonIsNoFinalError(t *testing.T) {
	whole.Start(t, whole.Options{Nodes: 1}, func(c *whole.Cluster) {
		creator, request := c.Client(), driver.Request{SQL: "insert into t values ('once')", Key: "order 1"}
		attempt := func(within time.Duration) error {
			ctx, cancel := context.WithTimeout(c.Context(), within)
			defer cancel()
			results, err := c.Client().Conn().Execute(ctx, request)
			if err == nil {
				err = results.Close()
			}
			return err
		}
		must(c, creator.Exec("begin immediate; create table t(a)"))
		if failed, is := errors.AsType[*driver.Error](attempt(time.Second)); !is || failed.Class == driver.ClassSQL {
			c.Errorf("the request fails with %v, as if no attempt could be executed", failed)
		}
		must(c, creator.Exec("commit"))
		must(c, attempt(time.Minute))
		expectRows(c, "[[once]]")
	})
}
