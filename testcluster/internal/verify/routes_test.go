//go:build verify

package verify

import (
	"encoding/json"
	"errors"
	"io"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/testcluster/internal/launch"
)

const (
	hranaStatement = `{"stmt": {"sql": "SELECT 1 AS a"}}`
	hranaBatch     = `{"batch": {"steps": [` + hranaStatement + `]}}`
	hranaPipeline  = `{"requests": [{"type": "execute", "stmt": {"sql": "SELECT 1 AS a"}}, {"type": "close"}]}`
)

// request has a method with a path, a body, and the selection of a database: a name for the header x-namespace, or
// boundUser.
type request [3]string

// requests contains a valid request for each route.
var requests = []request{
	{"GET /"}, {"GET /healthz"}, {"GET /readyz"}, {"GET /metrics"}, {"GET /debug/pprof/"}, {"GET /v1/statements"}, {"GET /v1/watch"},
	{"GET /v1/path?index=1"}, {"GET /v1/changes"}, {"GET /v2"}, {"GET /v3"},
	{"POST /v1/execute", hranaStatement}, {"POST /v1/batch", hranaBatch},
	{"POST /v2/pipeline", hranaPipeline}, {"POST /v3/pipeline", hranaPipeline}, {"POST /v3/cursor", hranaBatch},
	{"POST /db/load", "CREATE TABLE t(a)"}, {"POST /db/execute", `["INSERT INTO t VALUES (1)"]`}, {"GET /db/query?q=SELECT+1"},
	{"POST /db/query", `["SELECT a FROM t"]`}, {"POST /db/request", `["SELECT a FROM t"]`}, {"GET /db/backup", "", "default"},
	{"GET /status"}, {"GET /nodes?ver=2"}, {"GET /leader"},

	// Only the database shop gets the table of_shop.
	{"GET /health"}, {"GET /v1"}, {"POST /v1/namespaces/blog/create", `{"max_db_size": "1GiB"}`}, {"GET /v1/databases"},
	{"POST /db/load", "CREATE TABLE of_shop(a); INSERT INTO of_shop VALUES (1)", shop},
	{"POST /v1/execute", `{"stmt": {"sql": "SELECT a FROM of_shop"}}`, shop},
	{"POST /v1/execute", `{"stmt": {"sql": "SELECT a FROM of_shop"}}`, boundUser},
	{"POST /db/query", `["SELECT a FROM of_shop"]`, boundUser}, {"GET /v1/user", "", boundUser},
	{"GET /v1/changes", "", shop}, {"GET /db/backup", "", shop}, {"DELETE /v1/namespaces/blog"},

	{"POST /v1/session", hranaStatement}, {"POST /v1/namespaces/shop/fork/trial"},
	{"POST /v1/users/ann", `{"database": "trial", "role": "write", "ttl": "90d", "label": "first"}`},
	{"POST /v1/users/ann/tokens", `{"role": "read", "ttl": "1d", "label": "second"}`}, {"GET /v1/users"},
	{"DELETE /v1/users/ann/tokens"}, {"DELETE /v1/users/ann"},
	{"GET /v1/status"}, {"GET /v1/sessions"}, {"GET /v1/plans"},

	// ID stands for the token of the bound user.
	{"GET /v1/users/clerk/tokens"}, {"DELETE /v1/users/clerk/tokens/ID"},
}

// tokenID finds an id in a list of tokens.
var tokenID = regexp.MustCompile(`[0-9a-f]{12}`)

// boundUser selects the database shop by the token of a user who is bound to it.
const boundUser = "(bound user)"

// TestRoutes proves that each HTTP route of a release answers with the same status and type, and with all members of its JSON.
func TestRoutes(t *testing.T) {
	forPrevious(t, func(t *testing.T, old, current programs) {
		checkAllRoutes(t, old)
		want, got := answers(t, old.rsqld), answers(t, current.rsqld)
		for i, r := range requests {
			if !want[i]["200 OK"] {
				t.Errorf("%q is not valid for the release: %v", r, want[i])
			}
			for _, property := range slices.Sorted(maps.Keys(want[i])) {
				if !got[i][property] {
					t.Errorf("the answer to %q lacks %s", r, property)
				}
			}
		}
	})
}

// registered matches the pattern of a route in the source of package httpapi.
var registered = regexp.MustCompile(`"((?:GET|POST|PUT|DELETE) /[^"]*)"`)

// checkAllRoutes checks that there is a request for each route of a release.
func checkAllRoutes(t *testing.T, old programs) {
	var routes [][]string
	for _, path := range glob(t, old.source, "db/httpapi/*.go") {
		if !strings.HasSuffix(path, "_test.go") {
			routes = append(routes, registered.FindAllStringSubmatch(readFile(t, path), -1)...)
		}
	}
	for _, route := range routes {
		mux := http.NewServeMux()
		mux.Handle(route[1], http.NotFoundHandler())
		matches := func(r request) bool {
			_, pattern := mux.Handler(r.to(t, "127.0.0.1"))
			return pattern != ""
		}
		if !slices.ContainsFunc(requests, matches) {
			t.Errorf("add a request for %s to this test", route[1])
		}
	}
}

// to returns the request for an address, without a credential and a database.
func (r request) to(t *testing.T, address string) *http.Request {
	method, path, _ := strings.Cut(r[0], " ")
	built, err := http.NewRequest(method, "http://"+address+path, strings.NewReader(r[1]))
	check(t, err)
	if built.Header.Set("Content-Type", "text/plain"); json.Valid([]byte(r[1])) {
		built.Header.Set("Content-Type", "application/json")
	}
	return built
}

// answers sends the requests to a new node of a program, and returns the properties of each answer.
func answers(t *testing.T, rsqld string) (all []map[string]bool) {
	n := newNode(t, rsqld).start(t, "--set", "changes.keep=1h")
	// A node answers sessions a moment before it serves HTTP, and prints its address after both.
	launch.Await(t, "the server of HTTP", func() error {
		if !strings.Contains(n.Log.String(), "listening on") {
			return errors.New("the node has not printed its address")
		}
		return nil
	})
	operator := n.Run(t, "user", "add", "operator", "--role", "admin")
	n.Run(t, "database", "create", shop)
	clerk := n.Run(t, "user", "add", "clerk", "--database", shop)
	for _, r := range requests {
		if path, needsID := strings.CutSuffix(r[0], "ID"); needsID {
			r[0] = path + tokenID.FindString(n.Run(t, "user", "tokens", "clerk"))
		}
		sent, token := r.to(t, n.Address), operator
		if r[2] == boundUser {
			token = clerk
		} else if r[2] != "" {
			sent.Header.Set("X-Namespace", r[2])
		}
		sent.Header.Set("Authorization", "Bearer "+strings.TrimSpace(token))
		all = append(all, answer(t, sent))
	}
	return all
}

func answer(t *testing.T, sent *http.Request) map[string]bool {
	response, err := (&http.Client{Timeout: launch.Patience}).Do(sent)
	check(t, err)
	kind, _, _ := strings.Cut(response.Header.Get("Content-Type"), ";")
	properties := map[string]bool{response.Status: true, "the type " + kind: true}
	var body any
	if kind == "application/json" {
		if err := json.NewDecoder(response.Body).Decode(&body); err != io.EOF {
			check(t, err)
		}
	}
	addMembers(properties, "the member ", body)
	check(t, response.Body.Close())
	return properties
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
