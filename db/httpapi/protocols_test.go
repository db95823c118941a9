package httpapi_test

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/httpapi"
)

// serveThree starts three voters with their API. The others reach the first one over HTTPS, and the rest over HTTP.
func serveThree(t *testing.T) []*service {
	t.Helper()
	const idle = 200 * time.Millisecond // the commands of an administrator wait so long for an idle transaction
	config := db.Config{TransactionIdle: idle, ElectionTimeout: 2 * time.Second}
	first := serve(t, config, httpapi.Options{})
	config.Join, config.Token = []string{first.node.Address()}, "@"+filepath.Join(first.data, "join-token")
	first.node.SetHTTPAddress(strings.Replace(first.url, "http", "https", 1))
	services := []*service{first}
	for range 2 {
		services = append(services, serve(t, config, httpapi.Options{}))
	}
	for _, s := range services {
		eventually(t, patience, func() error {
			if voters := s.node.Status().Raft.Configuration.Voters; len(voters) != 3 {
				return fmt.Errorf("the voters are %v", voters)
			}
			return nil
		})
		s.await("/readyz", nil, http.StatusOK, "ready")
	}
	return services
}

// post sends a body of JSON with a token, and headers as pairs of a name and a value.
func (s *service) post(path, token, body string, pairs ...string) (*http.Response, string) {
	s.Helper()
	return s.send("POST", path, func(r *http.Request) {
		headers(append([]string{"Authorization", "Bearer " + token, "Content-Type", "application/json"}, pairs...)...)(r)
		r.Body, r.ContentLength = io.NopCloser(strings.NewReader(body)), int64(len(body))
	})
}

// pipeline executes statements on the stream of a token, or on a new one. It returns the next token and the whole response.
func (s *service) pipeline(token, stream string, statements ...string) (next string, status int, response string) {
	s.Helper()
	type object map[string]any
	body := object{"requests": []object{}}
	if stream != "" {
		body["baton"] = stream
	}
	for _, sql := range statements {
		body["requests"] = append(body["requests"].([]object), object{"type": "execute", "stmt": object{"sql": sql}})
	}
	encoded, err := json.Marshal(body)
	if err != nil {
		s.Fatal(err)
	}
	answer, response := s.post("/v3/pipeline", token, string(encoded))
	for _, name := range []string{"X-Rsqld-Index", "X-Content-Type-Options"} {
		if len(answer.Header.Values(name)) != 1 {
			s.Errorf("%s %s: the response has the headers %v", answer.Status, response, answer.Header)
		}
	}
	var result struct{ Baton string }
	if err := json.Unmarshal([]byte(response), &result); err != nil {
		s.Errorf("%s %s: %v", answer.Status, response, err)
	}
	return result.Baton, answer.StatusCode, response
}

// want compares the response to a pipeline.
func (s *service) want(status int, part string) func(stream string, status int, response string) string {
	return func(stream string, got int, response string) string {
		s.Helper()
		if got != status || !strings.Contains(response, part) || part == "" && strings.Contains(response, `"error"`) {
			s.Errorf("%d %s; want %d and %q", got, response, status, part)
		}
		return stream
	}
}

// Clients of both protocols can send each request to any node, which forwards those of a transaction over HTTP or HTTPS. The
// node with the transaction checks the rights of the user. A transaction ends with the rights of its user, and with its node.
func TestProtocols(t *testing.T) {
	nodes := serveThree(t)
	a, b, c := nodes[0], nodes[1], nodes[2]
	writer, reader := a.control("user", "add", "shop"), a.control("user", "add", "reports", "role=read")
	a.want(200, "")(a.pipeline(writer, "", "create table t(a)"))
	for _, s := range []*service{a, b} {
		stream := s.want(200, "")(s.pipeline(writer, "", "begin", "insert into t values(1)"))
		c.want(404, "STREAM_NOT_FOUND")(c.pipeline(reader, stream, "commit"))
		c.want(200, "")(c.pipeline(writer, stream, "commit"))
	}
	b.want(200, "role read of reports may not write")(b.pipeline(reader, "", "insert into t values(2)"))
	if answer, body := c.post("/db/execute", writer, `[["insert into t values(?)", 3]]`); answer.StatusCode != 200 || !strings.Contains(body, `"rows_affected":1`) {
		t.Errorf("a write of an rqlite client: %s %s", answer.Status, body)
	}
	if _, body := c.post("/db/execute", reader, `["delete from t"]`); !strings.Contains(body, "role read of reports may not write") {
		t.Errorf("a write of an rqlite client without the right: %s", body)
	}
	if _, body := b.post("/db/query?level=strong", reader, `["select count(*) from t"]`); !strings.Contains(body, `"values":[[3]]`) {
		t.Errorf("a read of an rqlite client: %s", body)
	}
	for kind, want := range map[string]string{"text/plain": `200 {"results":[{"columns":["1"],`, "application/x-www-form-urlencoded": "415 "} {
		answer, body := a.post("/db/query", reader, "select 1", "Content-Type", kind)
		if got := fmt.Sprint(answer.StatusCode, " ", body); !strings.HasPrefix(got, want) {
			t.Errorf("a body of type %s: %s", kind, got)
		}
	}
	testLostRights(t, nodes, writer)
	testLostNode(t, nodes, reader)
}

// testLostRights revokes the token of a user with an open transaction.
func testLostRights(t *testing.T, nodes []*service, writer string) {
	t.Helper()
	a, b := nodes[0], nodes[1]
	stream := a.want(200, "")(a.pipeline(writer, "", "begin", "insert into t values(4)"))
	a.control("user", "revoke", "shop")
	for _, s := range nodes {
		eventually(t, patience, func() error {
			if _, status, response := s.pipeline(writer, stream, "commit"); status != http.StatusUnauthorized {
				return fmt.Errorf("a commit with a revoked token: %d %s", status, response)
			}
			return nil
		})
	}
	other := a.control("user", "add", "other")
	b.want(200, `"value":"3"`)(b.pipeline(other, "", "insert into t select 5 where false", "select count(*) from t"))
}

// testLostNode removes the node with an open transaction from the cluster.
func testLostNode(t *testing.T, nodes []*service, reader string) {
	t.Helper()
	a, b, removed := nodes[0], nodes[1], nodes[2]
	writer := a.control("user", "add", "last")
	stream := removed.want(200, "")(removed.pipeline(writer, "", "begin", "insert into t values(6)"))
	a.control("remove", fmt.Sprint(removed.node.ID()))
	b.want(200, `"type":"error"`)(b.pipeline(writer, stream, "commit"))
	b.want(200, `"value":"3"`)(b.pipeline(writer, "", "insert into t select 7 where false", "select count(*) from t"))
	removed.await("/readyz", bearer(reader), http.StatusServiceUnavailable, "was removed from the cluster")
	removed.want(200, `"code":"NO_QUORUM"`)(removed.pipeline(writer, "", "insert into t values(8)"))
}

// Clients of rqlite learn the addresses at which the nodes serve HTTP, which have other ports than the nodes here.
func TestHTTPAddresses(t *testing.T) {
	services := serveThree(t)
	token := services[0].control("user", "add", "app", "role=write")
	asked := services[2]
	for _, s := range services {
		asked.await("/nodes", bearer(token), http.StatusOK, fmt.Sprintf(`"api_addr":%q,"addr":%q`, s.url, s.node.Address()))
	}
	asked.expect("GET", "/status?key=http", bearer(token), http.StatusOK, strings.TrimPrefix(asked.url, "http://"))
	for _, s := range services {
		answer, body := s.send("GET", "/db/query?redirect&q=SELECT+1", func(r *http.Request) { r.SetBasicAuth("app", token) })
		if answer.StatusCode != http.StatusOK {
			t.Errorf("after the redirect from %s: %s: %s", s.url, answer.Status, body)
		}
		asked.expect("GET", "/leader", bearer(token), http.StatusOK, `"api_addr":"http://`+answer.Header.Get("X-Rqlite-Served-By")+`"`)
	}
}

// No route serves the default database under the name of another one. The probes of sqld need no token.
func TestPathsOfSqld(t *testing.T) {
	s := serve(t, db.Config{}, httpapi.Options{})
	token := s.control("user", "add", "app", "role=write")
	for _, path := range []string{"/db/query?q=SELECT+1", "/db/backup", "/v1/changes", "/status"} {
		s.expect("GET", path, headers("Authorization", "Bearer "+token, "x-namespace", "shop"), http.StatusNotFound, "NAMESPACE_NOT_FOUND")
	}
	const create = `{"stmt":{"sql":"create table t(a)"}}`
	if answer, body := s.post("/v1/execute", token, create, "x-namespace", "shop"); answer.StatusCode != http.StatusNotFound {
		t.Errorf("another namespace: %s: %s", answer.Status, body)
	}
	if answer, body := s.post("/v1/execute", token, create, "x-namespace", "default"); answer.StatusCode != http.StatusOK {
		t.Errorf("the default namespace: %s: %s", answer.Status, body)
	}
	s.expect("GET", "/health", nil, http.StatusOK, "ok")
	s.expect("GET", "/v1", nil, http.StatusOK, "")
}

// A node that stops refuses new transactions of libSQL clients, and lets an open one commit.
func TestDrain(t *testing.T) {
	s := serve(t, db.Config{}, httpapi.Options{})
	writer := s.control("user", "add", "shop")
	stream := s.want(200, "")(s.pipeline(writer, "", "create table t(a)", "begin", "insert into t values(1)"))
	drained := make(chan struct{})
	go func() {
		defer close(drained)
		s.api.Drain(t.Context())
	}()
	eventually(t, patience, func() error {
		if _, status, _ := s.pipeline(writer, "", "begin", "rollback", "pragma foreign_keys=on"); status != http.StatusServiceUnavailable {
			return fmt.Errorf("a new stream has the status %d", status)
		}
		return nil
	})
	select {
	case <-drained:
		t.Error("Drain has not waited for the transaction")
	default:
	}
	s.want(200, `"type":"ok"`)(s.pipeline(writer, stream, "commit"))
	<-drained
}
