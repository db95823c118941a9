package whole

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/httpapi"

	"github.com/rsqld/rsqld/db/driver"
)

// TestCatchingUp proves that a node that receives its first snapshot tells users its progress at once, and counts no
// failed login.
func TestCatchingUp(t *testing.T) {
	shortLog := func(node int, config *db.Config) {
		config.LogSegmentBytes, config.LogKeepBytes, config.Learner = 16<<10, 16<<10, node > 1
	}
	Run(t, Options{Nodes: 1, Configure: shortLog}, func(c *Cluster) {
		admin := c.Admin()
		added, err := collect(admin.conn.Control(c.Context(), "user", "add", "shop", "role=read"))
		c.must(err)
		token := fmt.Sprint(added[0].rows[0][0])
		c.must(admin.Exec("create table large as select randomblob(4000000)"))
		for range 20 {
			c.must(admin.Exec(largeWrite))
		}
		time.Sleep(time.Minute) // the log is compacted

		c.Network.Throttle(Between(1, 2), 500_000)
		fresh := c.AddNode()
		fresh.Start()
		api, err := httpapi.New(fresh.db, httpapi.Options{})
		c.must(err)
		defer api.Close()
		get := func(path, token string) *httptest.ResponseRecorder {
			r, w := httptest.NewRequest(http.MethodGet, "http://localhost"+path, nil), httptest.NewRecorder()
			r.Header.Set("Authorization", "Bearer "+token)
			api.ServeHTTP(w, r)
			return w
		}

		progress := regexp.MustCompile(`catching up, (\d+) %`)
		percentages, immediate := make(map[string]bool), 0
		c.Eventually("answer", func() bool {
			begun := time.Now()
			w := get("/db/query?level=none&q=select+1", token)
			if w.Code == http.StatusOK {
				return true
			}
			found := progress.FindStringSubmatch(w.Body.String())
			if w.Code != http.StatusServiceUnavailable || found == nil {
				c.Fatalf("a valid token: %d %s", w.Code, w.Body)
			}
			percentages[found[1]] = true
			if time.Since(begun) == 0 {
				immediate++
			}
			return false
		})
		if immediate < 20 || len(percentages) < 3 {
			c.Errorf("%d answers were immediate, with the percentages %v", immediate, percentages)
		}

		c.Network.Heal()
		c.must(admin.Control("user", "remove", "shop"))
		c.catchUp(fresh)
		time.Sleep(3 * time.Second)
		if w := get("/db/query?q=select+1", token); w.Code != http.StatusUnauthorized || regexp.MustCompile("failed logins").Match(w.Body.Bytes()) {
			c.Errorf("the first failed login: %d %s", w.Code, w.Body)
		}
	})
}

// TestTransactionAtLaggingNode proves that a node does not refuse a session that it has created with the age that its
// peers report.
func TestTransactionAtLaggingNode(t *testing.T) {
	t.Parallel()
	Run(t, Options{Configure: keepPower}, func(c *Cluster) {
		follower := c.Follower()
		follower.Exec("create table note(a)")
		release := follower.disk.hang()
		defer release()
		for range 3 {
			c.Leader().Exec("insert into note values(1)")
			time.Sleep(time.Second)
		}
		if follower.DB().Status().Raft.Applied >= c.Leader().DB().Status().Raft.Applied {
			c.Fatalf("%v does not lag", follower)
		}
		client := c.ClientWith(driver.Config{NoDiscovery: true}, follower.number)
		c.must(errors.Join(client.Exec("begin"), client.Exec("insert into note values(2)")))
		if client.conn.Node() != uint64(follower.number) {
			c.Errorf("the client has left %v", follower)
		}
		release()
		c.must(client.Exec("commit"))
	})
}

// A node whose disk is too small for the snapshot says so, and catches up when it has the space.
func TestSmallDiskIsNamed(t *testing.T) {
	var free atomic.Int64
	free.Store(3 << 20)
	configure := func(node int, config *db.Config) {
		config.LogSegmentBytes, config.LogKeepBytes, config.Learner = 16<<10, 16<<10, node > 1
		if node > 1 {
			db.MachineOf(config).DiskSpace = func() (int64, int64, error) { return free.Load(), 4 << 20, nil }
		}
	}
	Run(t, Options{Nodes: 1, Configure: configure}, func(c *Cluster) {
		admin := c.Admin()
		c.must(admin.Exec("create table large as select zeroblob(4000000)"))
		for range 20 {
			c.must(admin.Exec(largeWrite))
		}
		time.Sleep(time.Minute) // the log is compacted
		c.AddNode().Start()
		c.Until("the cause", func() error {
			if text := c.warningsAt(c.Node(1)); !strings.Contains(text, "has no space for 4 MiB of a snapshot") {
				return errors.New(text)
			}
			return nil
		})
		free.Store(1 << 30)
		c.awaitNoWarning()
	})
}
