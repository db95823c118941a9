//go:build verify

package verify

import (
	"encoding/json"
	"io"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const (
	hranaStatement = `{"stmt": {"sql": "SELECT 1 AS a"}}`
	hranaBatch     = `{"batch": {"steps": [` + hranaStatement + `]}}`
	hranaPipeline  = `{"requests": [{"type": "execute", "stmt": {"sql": "SELECT 1 AS a"}}, {"type": "close"}]}`
)

// requests contains a valid request for each route, with its body.
var requests = [][2]string{
	{"GET /"}, {"GET /healthz"}, {"GET /readyz"}, {"GET /metrics"}, {"GET /debug/pprof/"}, {"GET /v1/statements"}, {"GET /v1/watch"},
	{"GET /v1/path?index=1"}, {"GET /v1/changes"}, {"GET /v2"}, {"GET /v3"},
	{"POST /v1/execute", hranaStatement}, {"POST /v1/batch", hranaBatch},
	{"POST /v2/pipeline", hranaPipeline}, {"POST /v3/pipeline", hranaPipeline}, {"POST /v3/cursor", hranaBatch},
	{"POST /db/load", "CREATE TABLE t(a)"}, {"POST /db/execute", `["INSERT INTO t VALUES (1)"]`}, {"GET /db/query?q=SELECT+1"},
	{"POST /db/query", `["SELECT a FROM t"]`}, {"POST /db/request", `["SELECT a FROM t"]`}, {"GET /db/backup"},
	{"GET /status"}, {"GET /nodes?ver=2"}, {"GET /leader"},
}

// registered matches the path of a route in the source of package httpapi.
var registered = regexp.MustCompile(`"(?:GET|POST) (/[\w/]*)`)

// TestRoutes proves that each HTTP route of a release answers with the same status and type, and with all members of its JSON.
func TestRoutes(t *testing.T) {
	forReleases(t, withClients, func(t *testing.T, old, current programs) {
		source, err := os.ReadFile(filepath.Join(old.source, "db", "httpapi", "api.go"))
		check(t, err)
		for _, route := range registered.FindAllStringSubmatch(string(source), -1) {
			if !slices.ContainsFunc(requests, func(r [2]string) bool { return strings.HasSuffix(strings.Split(r[0], "?")[0], " "+route[1]) }) {
				t.Errorf("add a request for %s to this test", route[1])
			}
		}
		want, got := answers(t, old), answers(t, current)
		for _, r := range requests {
			if !want[r[0]]["200 OK"] {
				t.Errorf("%s is not valid for the release: %v", r[0], want[r[0]])
			}
			for _, property := range slices.Sorted(maps.Keys(want[r[0]])) {
				if !got[r[0]][property] {
					t.Errorf("the answer to %s lacks %s", r[0], property)
				}
			}
		}
	})
}

// answers sends all requests to a new node, and returns the properties of each answer.
func answers(t *testing.T, p programs) map[string]map[string]bool {
	n := newNode(t, p.rsqld).start(t, "--set", "changes.keep=1h")
	token := strings.TrimSpace(n.run(t, "user", "add", "operator", "--role", "admin"))
	all := map[string]map[string]bool{}
	for _, r := range requests {
		method, path, _ := strings.Cut(r[0], " ")
		request, err := http.NewRequest(method, "http://"+n.address+path, strings.NewReader(r[1]))
		check(t, err)
		request.Header.Set("Authorization", "Bearer "+token)
		if request.Header.Set("Content-Type", "text/plain"); json.Valid([]byte(r[1])) {
			request.Header.Set("Content-Type", "application/json")
		}
		response, err := (&http.Client{Timeout: patience}).Do(request)
		check(t, err)
		kind, _, _ := strings.Cut(response.Header.Get("Content-Type"), ";")
		all[r[0]] = map[string]bool{response.Status: true, "the type " + kind: true}
		var body any
		if kind == "application/json" {
			if err := json.NewDecoder(response.Body).Decode(&body); err != io.EOF {
				check(t, err)
			}
		}
		addMembers(all[r[0]], "the member ", body)
		check(t, response.Body.Close())
	}
	return all
}

// addMembers adds the path of each member of a JSON value.
func addMembers(paths map[string]bool, path string, value any) {
	switch value := value.(type) {
	case map[string]any:
		for name, member := range value {
			paths[path+"."+name] = true
			addMembers(paths, path+"."+name, member)
		}
	case []any:
		for _, element := range value {
			addMembers(paths, path+"[]", element)
		}
	}
}
