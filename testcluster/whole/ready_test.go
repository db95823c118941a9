package whole

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/httpapi"
)

// probe returns the status and the text of /readyz.
func probe(api *httpapi.API, token string) (status int, text string) {
	r, w := httptest.NewRequest(http.MethodGet, "http://localhost/readyz", nil), httptest.NewRecorder()
	r.Header.Set("Authorization", "Bearer "+token)
	api.ServeHTTP(w, r)
	return w.Code, w.Body.String()
}

// TestNotReady proves that /readyz fails within a second after a node has ceased to be ready, and names the reason.
func TestNotReady(t *testing.T) {
	Run(t, Options{}, func(c *Cluster) {
		admin := c.Admin()
		added, err := collect(admin.conn.Control(c.Context(), "user", "add", "probe", "role=read"))
		c.must(err)
		admin.Close()
		token := fmt.Sprint(added[0].rows[0][0])
		for _, test := range []struct {
			name   string
			leads  bool
			lag    time.Duration
			fault  func(n *Node)
			reason string
		}{
			{"leader without a quorum", true, 0, func(n *Node) { c.Network.Cut(Apart(n.number), 0) }, "no quorum"},
			{"follower without a quorum", false, 0, func(n *Node) { c.Network.Cut(Apart(n.number), 0) }, "no quorum"},
			{"lag", false, 20 * time.Millisecond, func(n *Node) { c.Network.Slow(Apart(n.number), 30*time.Millisecond) }, "this node's data are"},
			{"full disk", false, 0, func(n *Node) { n.disk.set(true, false) }, "disk full"},
		} {
			n := c.Follower()
			if test.leads {
				n = c.Leader()
			}
			api, err := httpapi.New(n.db, httpapi.Options{ReadyLag: test.lag})
			c.must(err)
			ready := func() bool {
				status, _ := probe(api, token)
				return status == http.StatusOK
			}
			c.Eventually("ready "+n.String(), ready)
			test.fault(n)
			begun := time.Now()
			for ready() && time.Since(begun) < 2*time.Second {
				time.Sleep(10 * time.Millisecond)
			}
			took := time.Since(begun)
			if status, text := probe(api, token); took > time.Second || status != http.StatusServiceUnavailable || !strings.Contains(text, test.reason) {
				c.Errorf("%s: /readyz has failed after %v: %d %s", test.name, took, status, text)
			}
			if err := n.db.Ready(c.Context(), httpapi.DefaultReadyLag); err != nil && test.lag != 0 {
				c.Errorf("with the default lag: %v", err)
			}
			c.Logf("%s: not ready after %v", test.name, took)
			c.Network.Heal()
			n.disk.set(false, false)
			c.must(api.Close())
		}
	})
}

// TestStuckReplication proves that nodes are not ready while heartbeats work but no entry is stored.
func TestStuckReplication(t *testing.T) {
	Run(t, Options{}, func(c *Cluster) {
		leader := c.Leader()
		client := c.Client(leader.number)
		var releases []func()
		for _, n := range c.running() {
			if n != leader {
				release := n.disk.hang()
				defer release()
				releases = append(releases, release)
			}
		}
		if client.Do(kindSingle, 8*time.Second) == nil {
			c.Error("a write was committed without the followers")
		}
		for _, n := range c.running() {
			if err := n.db.Ready(c.Context(), time.Minute); err == nil || !strings.Contains(err.Error(), "replication is stuck") {
				c.Errorf("%v: %v", n, err)
			}
		}
		for _, release := range releases {
			release()
		}
		time.Sleep(time.Second)
		c.allReady("after the disks have returned")
	})
}

// allReady fails the test unless all nodes are ready, whatever the age of their data.
func (c *Cluster) allReady(when string) {
	c.Helper()
	for _, n := range c.running() {
		if err := n.db.Ready(c.Context(), time.Minute); err != nil {
			c.Fatalf("%v %s: %v", n, when, err)
		}
	}
}

// TestWaitingIsNotStuck proves that nodes stay ready while a transaction holds the write lock and another write waits,
// and while an entry needs a long time to reach the followers.
func TestWaitingIsNotStuck(t *testing.T) {
	Run(t, Options{}, func(c *Cluster) {
		holder, writer := c.Client(c.Leader().number), c.Client(c.Leader().number)
		c.must(holder.Exec("create table large(a)"))
		done := make(chan error, 1)
		write := func(size int) { done <- writer.Exec("insert into large values('" + strings.Repeat("x", size) + "')") }

		c.must(holder.Exec("begin immediate"))
		go write(1)
		for range 8 {
			time.Sleep(time.Second)
			c.must(holder.Exec("select 1"))
			c.allReady("while the lock is held")
		}
		c.must(holder.Exec("rollback"))
		c.must(<-done)

		// At a few moments, a leader whose links become this slow at once loses its quorum (docs/cluster.md).
		time.Sleep(time.Until(time.Now().Truncate(time.Second).Add(1130 * time.Millisecond)))
		c.Network.Throttle(Apart(c.Leader().number), 120_000)
		begun := time.Now()
		go write(1 << 20)
		for len(done) == 0 {
			time.Sleep(100 * time.Millisecond)
			c.allReady("during a long entry")
		}
		c.must(<-done)
		if took := time.Since(begun); took < 7*time.Second {
			c.Errorf("the entry is too short for this test: %v", took)
		}
	})
}
