package httpapi_test

import (
	"bufio"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/httpapi"
)

// telltale is part of the name, the user, the tables and the rows of the other database.
const telltale = "zebra"

// boundRoute is a request of a bound user for a route.
type boundRoute struct {
	request, body string
	// least is the lowest role with which it has status 200: none, read or admin. It is empty if no bound user may use the route.
	least string
}

const (
	readStatement = `{"stmt":{"sql":"select * from sqlite_schema, pragma_database_list"}}`
	readBatch     = `{"batch":{"steps":[` + readStatement + `,{"stmt":{"sql":"select * from stripes"}}]}}`
	readList      = `["select * from pragma_table_list", "select * from stripes"]`
)

// boundRoutes contains a request for each path in the source of this package and of its protocols.
var boundRoutes = map[string]boundRoute{
	"/{$}": {"GET /", "", "none"}, "/console/": {"GET /console/main.js", "", "none"},
	"/healthz": {"GET /healthz", "", "none"}, "/health": {"GET /health", "", "none"}, "/readyz": {"GET /readyz", "", "none"},
	"/v1": {"GET /v1", "", "none"}, "/v2": {"GET /v2", "", "none"}, "/v3": {"GET /v3", "", "none"},

	"/v1/user":       {"GET /v1/user", "", "read"},
	"/v1/databases":  {"GET /v1/databases", "", "read"},
	"/v1/changes":    {"GET /v1/changes", "", "read"},
	"/v1/statements": {"GET /v1/statements", "", "admin"},
	"/v1/plans":      {"GET /v1/plans", "", "admin"},
	"/v1/execute":    {"POST /v1/execute", readStatement, "read"},
	"/v1/batch":      {"POST /v1/batch", readBatch, "read"},
	"/v3/cursor":     {"POST /v3/cursor", readBatch, "read"},
	"/v1/session":    {"POST /v1/session", readStatement, "read"},
	"/v2/pipeline":   {"POST /v2/pipeline", pipelineOf("", "begin immediate", "insert into own values(1)", "commit"), "read"},
	"/v3/pipeline":   {"POST /v3/pipeline", pipelineOf("", "select * from pragma_table_list", "select * from stripes"), "read"},
	"/db/":           {"GET /db/query?q=select+1", "", "read"},
	"/db/query":      {"POST /db/query", readList, "read"},
	"/db/request":    {"POST /db/request", readList, "read"},
	"/db/execute":    {"POST /db/execute", `["insert into own values(2)"]`, "read"},
	"/db/load":       {"POST /db/load", "insert into own values(3);", "read"},
	"/db/backup":     {"GET /db/backup", "", "admin"},
	"/status":        {"GET /status", "", "read"},
	"/nodes":         {"GET /nodes?ver=2", "", "read"},
	"/leader":        {"GET /leader", "", "read"},

	"/v1/status": {request: "GET /v1/status"}, "/v1/sessions": {request: "GET /v1/sessions"},
	"/metrics": {request: "GET /metrics"}, "/v1/watch": {request: "GET /v1/watch"},
	"/v1/path":      {request: "GET /v1/path?index=9"},
	"/debug/pprof/": {request: "GET /debug/pprof/goroutine"}, "/debug/pprof/cmdline": {request: "GET /debug/pprof/cmdline"},
	"/debug/pprof/profile": {request: "GET /debug/pprof/profile?seconds=1"}, "/debug/pprof/symbol": {request: "GET /debug/pprof/symbol"},
	"/debug/pprof/trace": {request: "GET /debug/pprof/trace"},
	"/v1/users":          {request: "GET /v1/users"}, "/v1/users/{name}": {request: "POST /v1/users/NAME"},
	"/v1/users/{name}/tokens":      {request: "POST /v1/users/NAME/tokens"},
	"/v1/users/{name}/tokens/{id}": {request: "DELETE /v1/users/NAME/tokens/1"},
	"/v1/namespaces/{name}/create": {request: "POST /v1/namespaces/NAME/create"}, "/v1/namespaces/{name}": {request: "DELETE /v1/namespaces/NAME"},
	"/v1/namespaces/{from}/fork/{name}": {request: "POST /v1/namespaces/NAME/fork/copy"},
}

var pathLiteral = regexp.MustCompile(`"(?:[A-Z]+ )?(/[\w{][\w{}$./-]*)"`)

// A new route needs a decision about bound users.
func TestAllRoutesAreKnown(t *testing.T) {
	own, _ := filepath.Glob("*.go") // the patterns are valid
	protocols, _ := filepath.Glob("internal/*/*.go")
	found := make(map[string]bool)
	for _, name := range slices.DeleteFunc(append(own, protocols...), func(name string) bool { return strings.HasSuffix(name, "_test.go") }) {
		source, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		for _, match := range pathLiteral.FindAllStringSubmatch(string(source), -1) {
			found[match[1]] = true
		}
	}
	if got, want := slices.Sorted(maps.Keys(found)), slices.Sorted(maps.Keys(boundRoutes)); !slices.Equal(got, want) {
		t.Errorf("the source has the paths\n%v\nand boundRoutes has\n%v", got, want)
	}
}

// observe returns the status of a request and all that its client learns, except for the time. Of a stream it reads one event.
func (s *service) observe(route boundRoute, token, name string, pairs ...string) (status int, seen string) {
	s.Helper()
	method, path, _ := strings.Cut(strings.Replace(route.request, "NAME", name, 1), " ")
	answer := s.request(method, path, with(token, route.body, pairs...))
	defer answer.Body.Close()
	var body []byte
	var err error
	if answer.Header.Get("Content-Type") == "text/event-stream" {
		body, err = bufio.NewReader(answer.Body).ReadBytes('\n')
	} else {
		body, err = io.ReadAll(answer.Body)
	}
	if err != nil {
		s.Fatal(err)
	}
	answer.Header.Del("Date")
	return answer.StatusCode, fmt.Sprint(answer.Header, string(body))
}

// No route tells a bound user, or a client without a token, anything about another database, not even that it exists.
func TestBoundUserSeesOneDatabase(t *testing.T) {
	var free atomic.Int64
	free.Store(10 << 30)
	page := http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})
	s := serve(t, db.Machine{DiskSpace: func() (int64, int64, error) { return free.Load(), 20 << 30, nil }}.Apply(db.Config{}), httpapi.Options{Console: page})
	s.control("set", "changes.keep=1h")
	operator := s.control("user", "add", "operator", "role=admin")
	s.watch(operator) // nodes collect events and traces only while a page is open
	s.control("database", "create", "shop")
	s.control("database", "create", telltale)
	keeper := s.control("user", "add", telltale+"-keeper", "database="+telltale)
	s.write(operator, "shop", "create table own(a)")
	s.write(operator, "default", "create table "+telltale+"_default(a)")
	s.write(keeper, telltale, "create table stripes("+telltale+")", "insert into stripes("+telltale+") values('"+telltale+"')")
	for _, path := range []string{"/v1/databases", "/v1/statements", "/metrics"} {
		s.expect("GET", path, bearer(operator), http.StatusOK, telltale) // there is something to hide
	}

	roles, reader := []string{"none", "read", "write", "admin"}, ""
	for rank, role := range roles {
		token := ""
		if role != "none" {
			token = s.control("user", "add", role+"-clerk", "role="+role, "database=shop")
			reader = token
		}
		stream := s.write(keeper, telltale, "begin immediate", "update stripes set "+telltale+" = 1")
		s.await("/readyz", nil, http.StatusOK, "")
		for _, route := range boundRoutes {
			want := http.StatusOK
			if route.least == "" || slices.Index(roles, route.least) > rank {
				want = map[bool]int{true: http.StatusUnauthorized, false: http.StatusForbidden}[token == ""]
			}
			if status, seen := s.observe(route, token, "shop"); status != want || strings.Contains(seen, telltale) {
				t.Errorf("%s, %s: status %d, want %d: %.2000q", role, route.request, status, want, seen)
			}
			// The other names are similar, so that a hint would name the database.
			status, existing := s.observe(route, token, telltale, "x-namespace", telltale)
			_, missing := s.observe(route, token, "zebrb", "x-namespace", "zebrb")
			if status == http.StatusOK && route.least != "none" && route.request != "GET /v1/databases" ||
				strings.Contains(missing, telltale) || strings.ReplaceAll(existing, telltale, "zebrb") != missing {
				t.Errorf("%s, %s: an existing database gives %d %q, and a missing one %q", role, route.request, status, existing, missing)
			}
		}
		if answer, body := s.post("/v3/pipeline", token, pipelineOf(stream, "commit")); answer.StatusCode == http.StatusOK || strings.Contains(body, telltale) {
			t.Errorf("%s with the stream of another user: %s: %s", role, answer.Status, body)
		}
		s.expect("POST", "/v3/pipeline", with(keeper, pipelineOf(stream, "commit")), http.StatusOK, `"results":[{"type":"ok"`)
	}

	free.Store(1 << 20)
	s.await("/readyz", bearer(operator), http.StatusServiceUnavailable, "disk full")
	if _, body := s.send("GET", "/readyz", bearer(reader)); body != "not ready\n" {
		t.Errorf("a bound user learns the reason: %s", body)
	}
}

func TestDirectoryOfNodeIsHidden(t *testing.T) {
	s := serve(t, db.Config{}, httpapi.Options{})
	s.control("database", "create", "shop")
	token := s.control("user", "add", "clerk", "database=shop")
	s.write(token, "shop", "create table t(a)")
	for _, sql := range []string{"pragma database_list", "pragma main.DATABASE_LIST", "select * from PRAGMA_database_list()"} {
		for _, statements := range [][]string{{sql}, {"begin", "insert into t values(1)", sql, "rollback"}} {
			_, body := s.send("POST", "/v3/pipeline", with(token, pipelineOf("", statements...)))
			if !strings.Contains(body, `"main.sqlite"`) || strings.Contains(body, s.data) {
				t.Errorf("%q: %s", statements, body)
			}
		}
	}
}
