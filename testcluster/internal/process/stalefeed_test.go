//go:build soak && !windows

package process

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/testcluster/internal/harness"
)

// The feed of a node that has lost the others ends with an error after which clients use another node, and does not begin again.
func TestDrillStaleFeed(t *testing.T) {
	nodes := Trio(t, "--http", "127.0.0.1:0")
	last := nodes[0]
	databases := drillDatabases(t, last.Config())
	ctx, cancel := context.WithTimeout(t.Context(), harness.Patience)
	defer cancel()
	if err := harness.Manage(ctx, last.Config(), "set", "changes.keep=1h"); err != nil {
		t.Fatal(err)
	}
	token := last.NewUser("reader", "read")
	last.Value("select count(*) from sqlite_schema") // the node has applied the setting
	ended := make(chan string, 1)
	go func() {
		_, events, _ := last.fetch(ctx, "/v1/changes", token)
		ended <- events
	}()
	last.expectHTTP("/metrics", token, http.StatusOK, "rsqld_changes_clients 1")
	err := harness.WithConn(ctx, last.In(databases[len(databases)-1]).Config(), func(c *driver.Conn) error {
		for _, err := range c.Changes(ctx, 0) {
			if err != nil {
				return err
			}
			nodes[1].Kill()
			nodes[2].Kill()
		}
		return nil
	})
	if failed, is := errors.AsType[*driver.Error](err); !is || failed.Class != driver.ClassStale || failed.Retry != driver.RetrySame {
		t.Errorf("the feed of the driver ends with %v", err)
	}
	if events := <-ended; !strings.Contains(events, "event: error\n") || !strings.HasSuffix(events, `"code":"STALE"}`+"\n\n") {
		t.Errorf("the feed of HTTP is %q", events)
	}
	last.expectHTTP("/v1/changes", token, http.StatusServiceUnavailable, "STALE")
}
