package httpapi_test

import (
	"log/slog"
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
	s := serve(t, db.Config{}, httpapi.Options{DatabaseDomains: []string{"DB.test"},
		Hosts: []string{"shop.db.test", "shop.old.test", "node.old.test", "shop", "node"}})
	admin := s.control("user", "add", "operator", "role=admin")
	s.control("database", "create", "shop")
	s.control("database", "create", "localhost")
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
		expect("shop:4001", admin, http.StatusBadRequest, "does not select it")
		expect("shop", ofShop, http.StatusOK, "row of shop")
		expect("node", admin, http.StatusOK, "row of default")
		expect("localhost", admin, http.StatusOK, "row of default")
	}
	for _, path := range []string{"/metrics", "/v1/databases", "/v1/user"} {
		s.expect("GET", path, at("shop.old.test", admin, ""), http.StatusOK, "")
	}
	if _, err := httpapi.New(s.node, httpapi.Options{DatabaseDomains: []string{"*.db.test"}}); err == nil {
		t.Error("a pattern is accepted as a domain")
	}
}

// A new database does not stop the clients of default whose host name happens to begin like it.
func TestHostLikeDatabase(t *testing.T) {
	s := serve(t, db.Config{}, httpapi.Options{})
	token := s.control("user", "add", "app")
	s.write(token, "default", "create table t as select 'row of default'")
	s.control("database", "create", "sql")
	var log strings.Builder
	logger := slog.New(slog.NewTextHandler(&log, nil))
	api, err := httpapi.New(s.node, httpapi.Options{Hosts: []string{"sql.test"}, Logger: logger})
	if err != nil {
		t.Fatal(err)
	}
	defer api.Close()
	for range 2 {
		r, w := httptest.NewRequest("GET", "http://sql.test/db/query?q=select+*+from+t", nil), httptest.NewRecorder()
		with(token, "")(r)
		api.ServeHTTP(w, r)
		if !strings.Contains(w.Body.String(), "row of default") {
			t.Errorf("got %d %s", w.Code, w.Body)
		}
	}
	if strings.Count(log.String(), "does not select it") != 1 {
		t.Errorf("the log is %q, want one warning", &log)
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

// A follower sends no client to an address at which its request would use another database.
func TestAddressesKeepSelection(t *testing.T) {
	whole.Start(t, whole.Options{}, func(c *whole.Cluster) {
		t, leader := c.T, c.Node(1)
		rows, err := leader.Control("user", "add", "app")
		if err != nil {
			t.Fatal(err)
		}
		if _, err := leader.Control("database", "create", "shop"); err != nil {
			t.Fatal(err)
		}
		leader.DB().SetHTTPAddress("https://192.0.2.1:4001")
		api, err := httpapi.New(c.Node(2).DB(), httpapi.Options{DatabaseDomains: []string{"db.test"}})
		if err != nil {
			t.Fatal(err)
		}
		defer api.Close()
		expect := func(url, body string, status int, part string, pairs ...string) {
			t.Helper()
			r, w := httptest.NewRequest("POST", url, nil), httptest.NewRecorder()
			if body == "" {
				r.Method = "GET"
			}
			with(rows[0][0].(string), body, pairs...)(r)
			if api.ServeHTTP(w, r); w.Code != status || !strings.Contains(w.Header().Get("Location")+w.Body.String(), part) {
				t.Errorf("%s %v: %d %v %s", url, pairs, w.Code, w.Header(), w.Body)
			}
		}
		const query = "http://localhost/db/query?redirect&q=select+a+from+t"
		expect("http://shop.db.test/db/execute?redirect", `["create table t as select 777 a"]`, http.StatusOK, "results")
		expect(query, "", http.StatusOK, "777", "x-namespace", "shop")
		expect(query, "", http.StatusOK, "777", "x-namespace-bin", "c2hvcA")
		expect(query, "", http.StatusMovedPermanently, "http://192.0.2.1:4001/db/query")
		for _, path := range []string{"/nodes", "/leader"} {
			expect("http://shop.db.test:81"+path, "", http.StatusOK, `"api_addr":"http://shop.db.test:81"`)
			expect("http://localhost"+path, "", http.StatusOK, `"api_addr":"http://192.0.2.1:4001"`)
		}
	})
}
