package httpapi_test

import (
	"context"
	"testing"
	"time"

	"github.com/rsqld/rsqld/testcluster/whole"
)

// After the drain no further request arrives, so a transaction of a libSQL client must not keep the write lock: neither
// one that has outlasted the drain, nor one whose BEGIN has waited until after it.
func TestDrainEndsTransactions(t *testing.T) {
	t.Parallel()
	whole.Start(t, whole.Options{}, func(c *whole.Cluster) {
		writer, token := c.Client(c.Leader().Number()), addUser(c, "shop")
		must := func(err error) {
			if c.Helper(); err != nil {
				c.Fatal(err)
			}
		}
		drain := func(a *application) {
			ctx, cancel := context.WithTimeout(c.Context(), 100*time.Millisecond)
			defer cancel()
			a.api.Drain(ctx)
		}
		writeAtOnce := func() {
			begun := time.Now()
			if must(writer.Exec("insert into t values(1)")); time.Since(begun) > 100*time.Millisecond {
				c.Errorf("a write waits for %v", time.Since(begun))
			}
		}
		must(writer.Exec("create table t(a)"))

		open := &application{t: c.T, api: followerAPI(c), token: token}
		open.must("begin immediate", "insert into t values(2)")
		drain(open)
		writeAtOnce()

		waiting, begun := &application{t: c.T, api: followerAPI(c), token: token}, make(chan struct{})
		must(writer.Exec("begin immediate"))
		go func() {
			defer close(begun)
			waiting.must("begin immediate")
		}()
		time.Sleep(100 * time.Millisecond)
		drain(waiting)
		must(writer.Exec("commit"))
		<-begun
		writeAtOnce()
	})
}
