package httpapi_test

import (
	"context"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/testcluster/whole"
)

func TestDumpOfNamedTables(t *testing.T) {
	whole.Start(t, whole.Options{Nodes: 1}, func(c *whole.Cluster) {
		rows, err := c.Leader().Control("user", "add", "owner", "role=admin")
		if err != nil {
			c.Fatal(err)
		}
		a := &application{t: c.T, api: leaderAPI(c), token: rows[0][0].(string)}
		for _, name := range []string{"order", "order_items", "orderXitems", "100% Käse", `a\b`, " x"} {
			a.must(`create table "` + name + `"(a)`)
		}
		content := regexp.MustCompile(`(?m)^CREATE TABLE.*?"(.*)"`)
		for query, want := range map[string]string{
			"order,order_items":        "order;order_items",
			"+x":                       " x",
			"order,+ORDER_ITEMS":       "order;order_items",
			"100%25+Käse&tables=a%5Cb": `100% Käse;a\b`,
		} {
			var got []string
			dump := a.send("GET", "/db/backup?fmt=sql&tables="+query, "").Body.String()
			for _, match := range content.FindAllStringSubmatch(dump, -1) {
				got = append(got, match[1])
			}
			if strings.Join(got, ";") != want {
				c.Errorf("the dump of %s is:\n%s", query, dump)
			}
		}
		refused := a.send("GET", "/db/backup?fmt=sql&tables=order,ordres", "")
		if refused.Code != http.StatusBadRequest || !strings.Contains(refused.Body.String(), `matches "ordres"`) {
			c.Errorf("the dump of a misspelled table has status %d: %s", refused.Code, refused.Body)
		}
	})
}

func TestFeedOfQuietTableAdvances(t *testing.T) {
	whole.Start(t, whole.Options{Nodes: 1}, func(c *whole.Cluster) {
		if _, err := c.Leader().Control("set", "changes.keep=1m"); err != nil {
			c.Fatal(err)
		}
		a := &application{t: c.T, api: leaderAPI(c), token: addUser(c, "shop")}
		a.must("create table busy(a)")
		ctx, cancel := context.WithCancel(c.Context())
		go func() {
			defer cancel()
			for range 22 {
				time.Sleep(time.Second)
				a.must("insert into busy values(1)")
			}
		}()
		connector, positions := c.Leader().DB().Connector(), 0
		defer connector.Close()
		for change, err := range connector.Changes(ctx, 0, "quiet") {
			if err == nil && change.Operation == driver.OperationPosition {
				positions++
			}
		}
		if <-ctx.Done(); positions != 5 {
			c.Errorf("%d positions in 22 s, want the first one and one every 5 s", positions)
		}
	})
}
