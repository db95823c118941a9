package httpapi_test

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/httpapi"
	"github.com/rsqld/rsqld/testcluster/whole"
)

// Writers of the proxy do not take the rowid of a transaction that it has to replay, whether they have waited at the
// lost leader or come later.
func TestProxyReplayGoesFirst(t *testing.T) {
	for begin, end := range map[string]string{"begin": "commit", "savepoint s": "release s", "begin immediate": "end"} {
		withProxy(t, func(c *whole.Cluster, a *application) {
			for range 3 { // the sessions end up at leaders and at followers
				a.must("begin", "delete from t", "commit", begin, "insert into t values(1)")
				var others sync.WaitGroup
				write := func() {
					others.Go(func() { a.another().must("insert into t values(2)") })
					others.Go(func() { a.another().must("begin", "insert into t values(3)", "commit") })
					others.Go(func() { a.another().must("begin immediate", "insert into t values(4)", "commit") })
				}
				write()
				time.Sleep(100 * time.Millisecond)
				lost := c.Leader()
				lost.Kill()
				time.Sleep(2 * time.Second)
				write()
				time.Sleep(time.Second)
				a.must(end)
				others.Wait()
				expectStored(c, 1, 2, 2, 3, 3, 4, 4)
				lost.Start()
				time.Sleep(3 * time.Second)
			}
		})
	}
}

// The replay also goes first after the loss of a follower that has relayed all writers.
func TestProxyLosesFollower(t *testing.T) {
	withProxy(t, func(c *whole.Cluster, a *application) {
		first, second := c.Node(c.Leader().Number()%3+1), c.Node((c.Leader().Number()+1)%3+1)
		second.Kill()
		followers := driver.Config{Addresses: []string{first.Address(), second.Address()}, NoDiscovery: true}
		var err error
		if a.api, err = httpapi.NewProxy(followers, httpapi.ProxyOptions{}); err != nil {
			c.Fatal(err)
		}
		defer a.api.Close()
		a.api.Simulate(c.Connector, c.HTTPTransport())
		a.must("begin", "insert into t values(1)")
		var other sync.WaitGroup
		other.Go(func() { a.another().must("begin", "insert into t values(2)", "commit") })
		time.Sleep(200 * time.Millisecond)
		second.Start()
		time.Sleep(time.Second)
		first.Kill()
		time.Sleep(3 * time.Second)
		a.must("commit")
		other.Wait()
		expectStored(c, 1, 2)
	})
}

// Each plain transaction of the proxy has its own place in the queue of the leader.
func TestProxyWaitsAtLeader(t *testing.T) {
	withProxy(t, func(c *whole.Cluster, a *application) {
		direct := &application{t: c.T, api: leaderAPI(c), token: a.token}
		a.must("begin", "insert into t values(1)")
		var writers sync.WaitGroup
		for i, writer := range []*application{a.another(), a.another(), direct} {
			writers.Go(func() { writer.must("begin", fmt.Sprint("update t set a = 10 * a + ", i+2), "commit") })
			time.Sleep(100 * time.Millisecond)
		}
		a.must("commit")
		writers.Wait()
		expectStored(c, 1234)
	})
}

// A transaction that is abandoned during a failover delays other writers only for some seconds.
func TestProxyPassesAbandonedHolder(t *testing.T) {
	withProxy(t, func(c *whole.Cluster, a *application) {
		a.must("begin", "insert into t values(1)")
		c.Leader().Kill()
		begun := time.Now()
		a.another().must("insert into t values(2)", "insert into t values(3)")
		if waited := time.Since(begun); waited > 6*time.Second {
			c.Errorf("the writer has waited for %v", waited)
		}
		expectStored(c, 2, 3)
	})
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
