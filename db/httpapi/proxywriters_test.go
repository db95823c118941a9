package httpapi_test

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/rsqld/rsqld/testcluster/whole"
)

// Writers that wait in the proxy do not take the rowid of a transaction that it has to replay.
func TestProxyReplayGoesFirst(t *testing.T) {
	for begin, end := range map[string]string{"begin": "commit", "savepoint s": "release s"} {
		withProxy(t, func(c *whole.Cluster, a *application) {
			a.must(begin, "insert into t values(1)")
			var others sync.WaitGroup
			others.Go(func() { a.another().must("insert into t values(2)") })
			others.Go(func() { a.another().must(begin, "insert into t values(3)", end) })
			time.Sleep(100 * time.Millisecond)
			c.Leader().Kill()
			time.Sleep(3 * time.Second)
			a.must(end)
			others.Wait()
			expectStored(c, 1, 2, 3)
		})
	}
}

// Transactions without the lock delay nobody, also just after a change of the setting.
func TestProxyOverlaps(t *testing.T) {
	withProxy(t, func(c *whole.Cluster, a *application) {
		rows, err := c.Leader().Control("user", "add", "viewer", "role=read")
		if err != nil {
			c.Fatal(err)
		}
		viewer := &application{t: c.T, api: a.api, token: rows[0][0].(string)}
		const insert, read = "insert into t values(1)", "select * from t"
		for _, test := range []struct {
			setting string
			user    *application
			open    []string
			other   string
		}{
			{"exclusive", a, []string{"begin"}, insert},
			{"concurrent", a, []string{"begin", insert}, insert},
			{"exclusive", a, []string{"begin concurrent", insert}, insert},
			{"always-concurrent", a, []string{"begin", insert}, insert},
			{"exclusive", viewer, []string{"begin", read}, read},
		} {
			if _, err := c.Leader().Control("set", "sql.transactions="+test.setting); err != nil {
				c.Fatal(err)
			}
			test.user.must(test.open...)
			begun := time.Now()
			test.user.another().must("begin", test.other, "commit", test.other)
			if waited := time.Since(begun); waited > 2*time.Second {
				c.Error(fmt.Sprint(test.setting, test.open), "delays another client by", waited)
			}
			test.user.must("rollback")
		}
	})
}
