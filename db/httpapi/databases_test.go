package httpapi_test

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/httpapi"
)

// with returns the edit of a request that adds a token, a body, and headers as pairs of a name and a value.
func with(token, body string, pairs ...string) func(*http.Request) {
	return func(r *http.Request) {
		bearer(token)(r)
		for i := 0; i < len(pairs); i += 2 {
			r.Header.Add(pairs[i], pairs[i+1])
		}
		if body != "" {
			r.Body, r.ContentLength = io.NopCloser(strings.NewReader(body)), int64(len(body))
		}
	}
}

// pipelineOf returns the body that executes statements on the stream of a token, or on a new one.
func pipelineOf(stream string, statements ...string) string {
	var requests []string
	for _, sql := range statements {
		requests = append(requests, fmt.Sprintf(`{"type":"execute","stmt":{"sql":%q}}`, sql))
	}
	return fmt.Sprintf(`{"baton":%q,"requests":[%s]}`, stream, strings.Join(requests, ","))
}

// write executes statements in a database, and returns the token of the stream.
func (s *service) write(token, database string, statements ...string) (stream string) {
	s.Helper()
	answer, body := s.send("POST", "/v3/pipeline", with(token, pipelineOf("", statements...), "x-namespace", database))
	var decoded struct{ Baton string }
	if json.Unmarshal([]byte(body), &decoded) != nil || answer.StatusCode != http.StatusOK || strings.Contains(body, `"error"`) {
		s.Fatalf("%v in %s: %s: %s", statements, database, answer.Status, body)
	}
	return decoded.Baton
}

// The token or the header selects the database, for each protocol.
func TestSelection(t *testing.T) {
	s := serve(t, db.Config{}, httpapi.Options{})
	admin := s.control("user", "add", "operator", "role=admin")
	s.control("database", "create", "shop")
	s.control("database", "create", "blog")
	for _, name := range []string{"default", "shop", "blog"} {
		s.write(admin, name, "create table t(a)", "insert into t values('row of "+name+"')")
	}
	bound := s.control("user", "add", "clerk", "role=admin", "database=shop")
	for _, r := range [][3]string{
		{"POST", "/v1/execute", `{"stmt":{"sql":"select a from t"}}`}, {"POST", "/v2/pipeline", pipelineOf("", "select a from t")},
		{"POST", "/v3/cursor", `{"batch":{"steps":[{"stmt":{"sql":"select a from t"}}]}}`},
		{"GET", "/db/query?q=select+a+from+t"}, {"GET", "/db/backup"}, {"GET", "/db/backup?fmt=sql"},
	} {
		expect := func(token string, status int, part string, pairs ...string) {
			t.Helper()
			s.expect(r[0], r[1], with(token, r[2], pairs...), status, part)
		}
		if r[1] != "/db/backup" && r[1] != "/db/backup?fmt=sql" { // see TestBackupNeedsItsDatabase
			expect(admin, http.StatusOK, "row of default")
		}
		expect(admin, http.StatusOK, "row of blog", "x-namespace", "blog")
		expect(admin, http.StatusOK, "row of blog", "x-namespace-bin", "YmxvZw")
		expect(bound, http.StatusOK, "row of shop")
		expect(bound, http.StatusOK, "row of shop", "x-namespace", "shop")
		expect(bound, http.StatusForbidden, "FORBIDDEN", "x-namespace", "default")
		expect(admin, http.StatusNotFound, "shop", "x-namespace", "shpo")
		expect(admin, http.StatusBadRequest, "not the name", "x-namespace", "")
		expect(admin, http.StatusBadRequest, "not the name", "x-namespace", "../\xff")
		expect(admin, http.StatusBadRequest, "both", "x-namespace", "shop", "x-namespace", "blog")
	}
	s.control("user", "remove", "clerk")
	s.await("/status", with(bound, "", "x-namespace", "blog"), http.StatusUnauthorized, "")

	_, file := s.send("GET", "/db/backup", with(admin, "", "x-namespace", "shop"))
	s.expect("POST", "/db/load", with(admin, file, "x-namespace", "blog"), http.StatusOK, `"results":[]`)
	s.expect("GET", "/db/query?q=select+a+from+t", with(admin, "", "x-namespace", "blog"), http.StatusOK, "row of shop")
	s.expect("GET", "/db/query?q=select+a+from+t", with(admin, ""), http.StatusOK, "row of default")
}

// The backup of a database that is exactly at its limit can be loaded, and one with a further page cannot.
func TestLoadAtLimit(t *testing.T) {
	s := serve(t, db.Config{Settings: map[string]string{"databases.max_bytes": "2MiB"}}, httpapi.Options{})
	admin := s.control("user", "add", "operator", "role=admin")
	s.write(admin, "default", "create table t(a)", "insert into t values(zeroblob(1100000))")
	_, file := s.send("GET", "/db/backup", with(admin, ""))
	content := len(file) - 4096 // without the page of the pointer map
	s.control("database", "create", "shop", fmt.Sprint("max_bytes=", content-1))
	s.expect("POST", "/db/load", with(admin, file, "x-namespace", "shop"), http.StatusRequestEntityTooLarge, "its limit")
	s.control("database", "limit", "shop", fmt.Sprint(content))
	s.expect("POST", "/db/load", with(admin, file, "x-namespace", "shop"), http.StatusOK, `"results":[]`)
	s.expect("GET", "/v1/databases", with(admin, ""), http.StatusOK, `"max_bytes":2097152,"name":"default"`)
}

// A backup or a restore that may be meant for the whole cluster is refused.
func TestBackupNeedsItsDatabase(t *testing.T) {
	s := serve(t, db.Config{}, httpapi.Options{})
	admin := s.control("user", "add", "operator", "role=admin")
	s.write(admin, "default", "create table t(a)")
	_, file := s.send("GET", "/db/backup", bearer(admin))
	s.expect("POST", "/db/load", with(admin, file), http.StatusOK, `"results":[]`)
	s.control("database", "create", "shop")
	const refusal = "the cluster has 2 databases"
	s.expect("GET", "/db/backup", bearer(admin), http.StatusBadRequest, refusal)
	s.expect("GET", "/db/backup?fmt=sql", bearer(admin), http.StatusBadRequest, refusal)
	s.expect("POST", "/db/load", with(admin, file), http.StatusBadRequest, refusal)
	s.expect("GET", "/db/backup?fmt=sql", with(admin, "", "x-namespace", "default"), http.StatusOK, "CREATE TABLE")
	s.expect("POST", "/db/load", with(admin, file, "x-namespace", "default"), http.StatusOK, `"results":[]`)
}

func TestNamespaces(t *testing.T) {
	s := serve(t, db.Config{}, httpapi.Options{})
	admin, writer := s.control("user", "add", "operator", "role=admin"), s.control("user", "add", "app")
	const create, drop = "/v1/namespaces/shop/create", "/v1/namespaces/shop"
	s.expect("POST", create, nil, http.StatusUnauthorized, "")
	s.expect("POST", create, with(writer, "{}"), http.StatusForbidden, "admin")
	for body, part := range map[string]string{
		`{"dump_url":"file:///dump.sql"}`: "dump_url", `{"shared_schema":true}`: "shared_schema", `{"max_size":1}`: "max_size", `[]`: "JSON object",
		`{"max_db_size":"large"}`: "large", `{"max_db_size":0}`: "positive", `{"max_db_size":-1}`: "positive", `{"max_db_size":"9EiB"}`: "positive",
		`{"max_db_size":"1,5 MB"}`: "1,5 MB",
	} {
		s.expect("POST", create, with(admin, body), http.StatusBadRequest, part)
	}
	s.expect("POST", "/v1/namespaces/Shop/create", with(admin, "{}"), http.StatusBadRequest, "Shop")
	s.expect("POST", "/v1/namespaces/..%2Fshop/create", with(admin, "{}"), http.StatusBadRequest, "not the name")
	s.expect("DELETE", drop, with(admin, ""), http.StatusNotFound, "NAMESPACE_NOT_FOUND")

	for body, limit := range map[string]string{
		`{"max_db_size":"2 MiB","jwt_key":null,"allow_attach":false}`: "2097152", `{"max_db_size":"1mb"}`: "1000000", `{"max_db_size":4000000}`: "4000000",
	} {
		s.expect("POST", create, with(admin, body, "x-namespace", "shop"), http.StatusOK, "")
		s.expect("POST", create, with(admin, ""), http.StatusBadRequest, "exists")
		s.expect("GET", "/v1/databases", with(writer, ""), http.StatusOK, `"max_bytes":`+limit+`,"name":"shop"`)
		s.write(writer, "shop", "create table t(a)") // the idle session belongs to the previous database
		s.expect("DELETE", drop, with(writer, ""), http.StatusForbidden, "admin")
		s.expect("DELETE", drop, with(admin, `{"keep_backup":false}`), http.StatusBadRequest, "keep_backup")
		s.expect("DELETE", drop, with(admin, `{"keep_backup":true}`), http.StatusOK, "")
	}
	s.expect("POST", "/v3/pipeline", with(writer, pipelineOf("", "select 1"), "x-namespace", "shop"), http.StatusNotFound, "NAMESPACE_NOT_FOUND")
	s.expect("GET", "/db/query?q=select+1", with(writer, "", "x-namespace", "shop"), http.StatusNotFound, "shop")
	s.expect("POST", "/v1/execute", with(admin, `{"stmt":{"sql":"select 1"}}`, "x-namespace", "shop"), http.StatusNotFound, "NAMESPACE_NOT_FOUND")
	s.expect("DELETE", "/v1/namespaces/default", with(admin, ""), http.StatusBadRequest, "default")
}

func TestForkNamespace(t *testing.T) {
	s := serve(t, db.Config{}, httpapi.Options{})
	admin, writer := s.control("user", "add", "operator", "role=admin"), s.control("user", "add", "app")
	s.write(writer, "default", "create table t as select 7")
	const fork = "/v1/namespaces/default/fork/shop"
	s.expect("POST", fork, with(writer, ""), http.StatusForbidden, "admin")
	s.expect("POST", fork+"?timestamp=2026-01-01T00:00:00", with(admin, ""), http.StatusBadRequest, "nothing was created")
	s.expect("POST", "/v1/namespaces/missing/fork/shop", with(admin, ""), http.StatusNotFound, "missing")
	s.expect("POST", fork, with(admin, `{"max_db_size":"2 MiB"}`), http.StatusOK, "")
	s.expect("GET", "/v1/databases", with(writer, ""), http.StatusOK, `"max_bytes":2097152,"name":"shop"`)
	s.expect("GET", "/db/query?q=select+*+from+t", with(writer, "", "x-namespace", "shop"), http.StatusOK, "[[7]]")
}

// A stream stays in its database at every node. The result of its commit is lost with the database, and a new one of the same name
// does not claim that it was rolled back.
func TestStreamKeepsItsDatabase(t *testing.T) {
	services := serveThree(t)
	s, other := services[1], services[2]
	token := s.control("user", "add", "app")
	s.control("database", "create", "shop")
	s.write(token, "shop", "create table t(a)")
	stream := s.write(token, "shop", "begin", "insert into t values(1)")
	s.expect("POST", "/v3/pipeline", with(token, pipelineOf(stream, "commit")), http.StatusBadRequest, "belongs to the database shop")
	commit := with(token, strings.Replace(pipelineOf(stream, "commit"), "]", `,{"type":"close"}]`, 1), "x-namespace", "shop")
	for range 2 { // the second request finds no stream
		other.expect("POST", "/v3/pipeline", commit, http.StatusOK, `"results":[{"type":"ok"`)
	}
	other.expect("GET", "/db/query?level=strong&q=select+count(*)+from+t", with(token, "", "x-namespace", "shop"), http.StatusOK, "[[1]]")
	s.control("database", "drop", "shop")
	s.control("database", "create", "shop")
	s.write(token, "shop", "create table t(a)")
	s.expect("POST", "/v3/pipeline", commit, http.StatusOK, "OUTCOME_UNKNOWN")
}

// A feed has the changes of one database, and its position does not continue in the next one of that name.
func TestChangesOfADatabase(t *testing.T) {
	s := serve(t, db.Config{}, httpapi.Options{})
	s.control("set", "changes.keep=1h")
	token := s.control("user", "add", "app")
	s.control("database", "create", "shop")
	stream := s.stream("/v1/changes", s.control("user", "add", "clerk", "role=read", "database=shop"))
	s.write(token, "default", "create table other(a)")
	s.write(token, "shop", "create table own(a)")
	var event struct {
		Index      uint64
		SQL, Error string
	}
	if !stream.next(&event) || event.SQL != "create table own(a)" {
		t.Fatalf("the first event is %+v", event)
	}
	last := fmt.Sprint(event.Index)
	s.control("database", "drop", "shop")
	if !stream.next(&event) || event.Error == "" || stream.next(&event) {
		t.Errorf("the stream ends with %+v", event)
	}
	s.control("database", "create", "shop")
	s.expect("GET", "/v1/changes", with(token, "", "x-namespace", "shop", "Last-Event-ID", last), http.StatusGone, "")
}

// Clients differ by address as they do by database.
func TestIdleSessionsAreBounded(t *testing.T) {
	s := serve(t, db.Config{}, httpapi.Options{})
	token := s.control("user", "add", "app")
	for i := range httpapi.MaxIdleTotal + 10 {
		r := httptest.NewRequest("GET", "http://localhost/v1/user", nil)
		r.RemoteAddr = fmt.Sprintf("127.0.%d.%d:1", i/256, i%256)
		bearer(token)(r)
		w := httptest.NewRecorder()
		if s.api.ServeHTTP(w, r); w.Code != http.StatusOK {
			t.Fatalf("client %d: %d %s", i, w.Code, w.Body)
		}
	}
	s.expect("GET", "/v1/user", with(token, "", "x-namespace", "unknown"), http.StatusNotFound, "")
	if sessions, clients := s.api.IdleSessions(); sessions != httpapi.MaxIdleTotal || clients != sessions {
		t.Errorf("%d clients have %d idle sessions", clients, sessions)
	}
}
