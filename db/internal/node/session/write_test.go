package session_test

import (
	"errors"
	"testing"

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
