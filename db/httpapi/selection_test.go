package httpapi_test

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/httpapi"
	"github.com/rsqld/rsqld/testcluster/whole"
)

func TestSelectionByHost(t *testing.T) {
	s := serve(t, db.Config{}, httpapi.Options{DatabaseDomains: []string{"DB.test"}, Hosts: []string{"shop.db.test", "shop.old.test", "node.old.test"}})
	admin := s.control("user", "add", "operator", "role=admin")
	s.control("database", "create", "shop")
	for _, name := range []string{"default", "shop"} {
		s.write(admin, name, "create table t(a)", "insert into t values('row of "+name+"')")
	}
	ofShop, ofDefault := s.control("user", "add", "a", "database=shop"), s.control("user", "add", "b", "database=default")
	at := func(host, token, body string, pairs ...string) func(*http.Request) {
		return func(r *http.Request) {
			with(token, body, pairs...)(r)
			r.Host = host
		}
	}
	for _, r := range [][3]string{{"POST", "/v2/pipeline", pipelineOf("", "select a from t")}, {"GET", "/db/query?q=select+a+from+t"}} {
		expect := func(host, token string, status int, part string, pairs ...string) {
			t.Helper()
			s.expect(r[0], r[1], at(host, token, r[2], pairs...), status, part)
		}
		expect("Shop.db.test.:80", admin, http.StatusOK, "row of shop")
		expect("shop.db.test", admin, http.StatusOK, "row of shop", "x-namespace", "shop")
		expect("shop.db.test", admin, http.StatusBadRequest, "selects both", "x-namespace", "default")
		expect("shop.db.test", ofShop, http.StatusOK, "row of shop")
		expect("shop.db.test", ofDefault, http.StatusForbidden, "may use only")
		expect("gone.db.test", admin, http.StatusNotFound, "there is no database")
		expect("a.shop.db.test", admin, http.StatusMisdirectedRequest, "--http-domain")

		expect("shop.old.test", admin, http.StatusBadRequest, "does not select it")
		expect("shop.old.test", "", http.StatusUnauthorized, "")
		expect("shop.old.test", admin, http.StatusOK, "row of default", "x-namespace", "default")
		expect("shop.old.test", ofShop, http.StatusOK, "row of shop")
		expect("shop.old.test", ofDefault, http.StatusOK, "row of default")
		expect("node.old.test", admin, http.StatusOK, "row of default")
	}
	for _, path := range []string{"/metrics", "/v1/databases", "/v1/user"} {
		s.expect("GET", path, at("shop.old.test", admin, ""), http.StatusOK, "")
	}
	if _, err := httpapi.New(s.node, httpapi.Options{DatabaseDomains: []string{"*.db.test"}}); err == nil {
		t.Error("a pattern is accepted as a domain")
	}
}

func TestRequireDatabase(t *testing.T) {
	s := serve(t, db.Config{}, httpapi.Options{RequireDatabase: true})
	const query = "/db/query?q=select+41%2B1"
	unbound := s.control("user", "add", "a")
	s.expect("GET", query, with(unbound, ""), http.StatusBadRequest, "selects no database")
	s.expect("GET", query, with(unbound, "", "x-namespace", "default"), http.StatusOK, "42")
	s.expect("GET", query, with(s.control("user", "add", "b", "database=default"), ""), http.StatusOK, "42")
	s.expect("GET", "/metrics", with(unbound, ""), http.StatusOK, "")
}

// A follower that is behind must not give a request an idle session of the database that had the name before.
func TestFollowerFindsRecreatedDatabase(t *testing.T) {
	whole.Start(t, whole.Options{}, func(c *whole.Cluster) {
		t, leader, follower := c.T, c.Node(1), c.Node(2)
		control := func(verb string, args ...string) [][]any {
			rows, err := leader.Control(verb, args...)
			if err != nil {
				t.Fatal(err)
			}
			return rows
		}
		token := control("user", "add", "app")[0][0].(string)
		control("database", "create", "shop")
		api, err := httpapi.New(follower.DB(), httpapi.Options{})
		if err != nil {
			t.Fatal(err)
		}
		defer api.Close()
		send := func(path, body string, pairs ...string) {
			t.Helper()
			r, w := httptest.NewRequest("POST", "http://localhost"+path, nil), httptest.NewRecorder()
			with(token, body, append(pairs, "x-namespace", "shop")...)(r)
			if api.ServeHTTP(w, r); w.Code != http.StatusOK || strings.Contains(w.Body.String(), `"error"`) {
				t.Errorf("%s %s %v: %d %s", path, body, pairs, w.Code, w.Body)
			}
		}
		c.Network.Slow(whole.Between(1, 2), 20*time.Millisecond)
		const create = "create table t(a)"
		for _, r := range [][]string{
			{"/v1/execute", `{"stmt":{"sql":"` + create + `"}}`},
			{"/v1/execute", `{"stmt":{"sql":"` + create + `"}}`, "Idempotency-Key", "k"},
			{"/v1/execute", `{"stmt":{"sql":"select 1"}}`},
			{"/v2/pipeline", pipelineOf("", "begin", create, "commit")},
			{"/v2/pipeline", pipelineOf("", "begin immediate", create, "commit")},
			{"/v2/pipeline", pipelineOf("", "pragma foreign_keys=on", create)},
			{"/v2/pipeline", pipelineOf("", "select 1", create), "X-Rsqld-Level", "session"},
			{"/db/execute", `["` + create + `"]`},
			{"/db/execute?transaction", `["` + create + `", "insert into t values(1)"]`},
			{"/db/request", `["select 1", "` + create + `"]`},
			{"/db/query", `["select 1"]`},
		} {
			send("/v1/execute", `{"stmt":{"sql":"select 1"}}`)
			control("database", "drop", "shop")
			control("database", "create", "shop")
			send(r[0], r[1], r[2:]...)
		}
	})
}
