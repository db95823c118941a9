package httpapi_test

import (
	"log/slog"
	"net/http"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/httpapi"
	"github.com/rsqld/rsqld/testcluster/whole"
)

// withOptions returns a client of another proxy.
func (a *application) withOptions(c *whole.Cluster, o httpapi.ProxyOptions) *application {
	api := newProxy(c.T, c.Leader().Address(), o)
	api.Simulate(c.Connector, c.HTTPTransport())
	return &application{t: c.T, api: api, token: a.token}
}

func TestProxyWithoutReplay(t *testing.T) {
	withProxy(t, func(c *whole.Cluster, a *application) {
		a = a.withOptions(c, httpapi.ProxyOptions{NoReplay: true})
		a.must("begin immediate", "insert into t values(1)")
		c.Leader().Kill()
		a.fails("NO_QUORUM", "commit")
		a.must("rollback", "insert into t values(2)")
		expectStored(c, 2)
	})
}

func TestProxyLog(t *testing.T) {
	withProxy(t, func(c *whole.Cluster, a *application) {
		var log strings.Builder
		a = a.withOptions(c, httpapi.ProxyOptions{Logger: slog.New(slog.NewTextHandler(&log, nil))})
		a.must("begin", "insert into t values(uuid7()) returning a")
		c.Leader().Kill()
		a.fails("NO_QUORUM", "commit")
		a.must("rollback", "insert into t values(1)")
		if strings.Count(log.String(), "new leader") != 1 || strings.Count(log.String(), "another answer") != 1 {
			c.Errorf("the log has:\n%s", &log)
		}
	})
}

// A bound user selects a database, also during an outage.
func TestProxyRequiresDatabase(t *testing.T) {
	withProxy(t, func(c *whole.Cluster, a *application) {
		a = a.withOptions(c, httpapi.ProxyOptions{RequireDatabase: true})
		const insert = "insert into t values(1)"
		for path, body := range map[string]string{
			"/db/execute": `["` + insert + `"]`, "/v2/pipeline": pipelineOf("", insert),
		} {
			if w := a.send("POST", path, body); w.Code != http.StatusBadRequest {
				c.Errorf("%s: %d %s", path, w.Code, w.Body)
			}
		}
		rows, err := c.Leader().Control("user", "add", "bound", "database=default")
		if err != nil {
			c.Fatal(err)
		}
		a.token = rows[0][0].(string)
		a.must("insert into t values(2)")
		expectStored(c, 2)
		for _, n := range c.Nodes() {
			n.Kill()
		}
		a.fails("NO_QUORUM", "select * from t")
	})
}

// The idle sessions of one database yield to the requests for another.
func TestProxyAtFullNode(t *testing.T) {
	const places = 4
	o := whole.Options{Nodes: 1, Configure: func(_ int, c *db.Config) { c.Limits.UserSessions = places }}
	whole.Start(t, o, func(c *whole.Cluster) {
		a := &application{t: c.T, api: simulatedProxy(c), token: addUser(c, "shop")}
		for i := range 2 * places {
			name := "db" + string(rune('a'+i))
			if _, err := c.Leader().Control("database", "create", name); err != nil {
				c.Fatal(err)
			}
			if w := a.send("POST", "/db/query", `["select 1"]`, "X-Namespace", name); w.Code != http.StatusOK {
				c.Errorf("%s: %d %s", name, w.Code, w.Body)
			}
		}
		for range places {
			a.another().must("begin")
		}
		if w := a.send("POST", "/db/query", `["select 1"]`); w.Code != http.StatusTooManyRequests {
			c.Errorf("without idle sessions: %d %s", w.Code, w.Body)
		}
	})
}
