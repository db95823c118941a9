package httpapi_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/httpapi"
)

// newToken returns the token with which a request answers.
func (s *service) newToken(path, token, body string) string {
	s.Helper()
	answer := s.request("POST", path, with(token, body))
	defer answer.Body.Close()
	var created struct{ Token string }
	if err := json.NewDecoder(answer.Body).Decode(&created); err != nil || created.Token == "" || answer.Header.Get("Cache-Control") != "no-store" {
		s.Fatalf("%s: %s, %v, %v", path, answer.Status, answer.Header, err)
	}
	return created.Token
}

func TestSignUp(t *testing.T) {
	s := serve(t, db.Config{}, httpapi.Options{})
	admin, writer := s.control("user", "add", "operator", "role=admin"), s.control("user", "add", "app")
	const ann, read = "/v1/users/ann", "/db/query?q=select+*+from+own"
	s.expect("POST", ann, with(admin, `{"database":"shop"}`), http.StatusNotFound, "NAMESPACE_NOT_FOUND")
	s.expect("POST", "/v1/namespaces/shop/create", with(admin, ""), http.StatusOK, "")
	s.expect("POST", ann, with(writer, `{"database":"shop"}`), http.StatusForbidden, "admin")
	for body, part := range map[string]string{
		``: "needs the option database", `{"database":null}`: "needs the option database", `{"database":""}`: "name",
		`{"Database":"shop"}`: "no option", `{"database":7}`: "not a string", `{"database":"shop","role":"root"}`: "root",
		`{"database":"shop","ttl":"soon"}`: "soon", `{"database":"shop","credential":"certificate"}`: "no option",
	} {
		s.expect("POST", ann, with(admin, body), http.StatusBadRequest, part)
	}
	first := s.newToken(ann, admin, `{"database":"shop","ttl":"720h"}`)
	s.expect("POST", ann, with(admin, `{"database":"*"}`), http.StatusBadRequest, "there is a user of this name")
	s.write(first, "shop", "create table own as select 'of ann'")
	s.expect("GET", read, with(first, "", "x-namespace", "default"), http.StatusForbidden, "")
	s.expect("GET", "/v1/users", with(admin, ""), http.StatusOK, `"database":"shop"`)

	s.expect("POST", ann+"/tokens?role=read", with(admin, ""), http.StatusBadRequest, "JSON body")
	second, third := s.newToken(ann+"/tokens", admin, `{"role":"read","ttl":"90d"}`), s.newToken(ann+"/tokens", admin, "")
	s.expect("GET", read, with(second, ""), http.StatusOK, "of ann")
	s.expect("DELETE", ann+"/tokens", with(admin, ""), http.StatusOK, "")
	s.expect("GET", read, with(third, ""), http.StatusUnauthorized, "")
	s.expect("DELETE", ann, with(admin, ""), http.StatusOK, "")
	s.expect("GET", read, with(s.newToken(ann, admin, `{"database":"*"}`), "", "x-namespace", "shop"), http.StatusOK, "of ann")
}

// A service that retries a sign-up learns whether the user is its own, and cannot get the token of another one.
func TestRepeatedSignUp(t *testing.T) {
	s := serve(t, db.Config{}, httpapi.Options{})
	admin := s.control("user", "add", "operator", "role=admin")
	s.control("database", "create", "shop")
	const ann, options, read = "/v1/users/ann", `{"database":"shop"}`, "/db/query?q=select+1"
	lost := s.newToken(ann, admin, options)
	s.expect("POST", ann, with(admin, options), http.StatusBadRequest, "USER_EXISTS")
	s.expect("POST", ann, with(admin, `{"database":"shop","role":"read"}`), http.StatusBadRequest, "USER_NAME_TAKEN")
	for _, method := range []string{"POST", "DELETE"} {
		for _, path := range []string{"/v1/users/admin", "/v1/users/admin/tokens"} {
			s.expect(method, path, with(admin, options), http.StatusBadRequest, "USER_NAME_TAKEN")
			s.expect(method, path, with(admin, `{"database":null}`), http.StatusBadRequest, "option database")
		}
	}
	id := s.control("user", "tokens", "ann")
	s.expect("GET", ann+"/tokens", with(admin, ""), http.StatusOK, id)
	second := s.newToken(ann+"/tokens", admin, options)
	s.expect("DELETE", ann+"/tokens/"+id, with(admin, ""), http.StatusOK, "")
	s.expect("GET", read, with(lost, ""), http.StatusUnauthorized, "")
	s.expect("GET", read, with(second, ""), http.StatusOK, "")
}

// Typed clients send null for the fields that a program has not set.
func TestNullOptions(t *testing.T) {
	s := serve(t, db.Config{}, httpapi.Options{})
	admin := s.control("user", "add", "operator", "role=admin")
	const unset, read = `{"database":null,"role":null}`, "/db/query?q=select+1"
	s.expect("POST", "/v1/namespaces/shop/create", with(admin, unset), http.StatusOK, "")
	s.control("user", "add", "ann", "database=shop")
	token := s.newToken("/v1/users/ann/tokens", admin, unset)
	s.expect("GET", read, with(token, ""), http.StatusOK, "")
	s.expect("GET", read, with(token, "", "x-namespace", "default"), http.StatusForbidden, "")
	for _, path := range []string{"/v1/users/ann/tokens", "/v1/users/ann", "/v1/namespaces/shop"} {
		s.expect("DELETE", path, with(admin, unset), http.StatusOK, "")
	}
}

func TestLoadMetricsAreBounded(t *testing.T) {
	s := serve(t, db.Config{}, httpapi.Options{})
	token := s.control("user", "add", "app")
	for i := range 22 {
		s.control("database", "create", fmt.Sprintf("d%02d", i))
	}
	s.write(token, "d21", "create table t(a)")
	_, metrics := s.observe(boundRoute{request: "GET /metrics"}, token, "")
	if strings.Count(metrics, "rsqld_database_seconds_total{") != 20 || !strings.Contains(metrics, `rsqld_database_writes_total{database="d21"} 1`) {
		t.Errorf("the metrics are\n%s", metrics)
	}
}
