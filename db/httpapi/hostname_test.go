package httpapi_test

import (
	"net/http"
	"testing"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/httpapi"
)

// Tenants whose host names select their databases in sqld must not meet in the database default.
func TestHostNameOfTenant(t *testing.T) {
	const tenant, other = "ann.db.example.com", "www.db.example.com"
	s := serve(t, db.Config{}, httpapi.Options{Hosts: []string{tenant, other}})
	all := s.control("user", "add", "operator", "role=admin")
	bound := s.control("user", "add", "blog", "database=default")
	s.control("database", "create", "ann")
	for _, name := range []string{"default", "ann"} {
		s.write(all, name, "create table t(a)", "insert into t values('row of "+name+"')")
	}
	for _, r := range [][3]string{
		{"POST", "/v2/pipeline", pipelineOf("", "select a from t")}, {"GET", "/db/query?q=select+a+from+t"},
	} {
		expect := func(host, token string, status int, part string, headers ...string) {
			t.Helper()
			s.expect(r[0], r[1], func(request *http.Request) {
				with(token, r[2], headers...)(request)
				request.Host = host
			}, status, part)
		}
		expect(tenant, all, http.StatusBadRequest, "`x-namespace: ann` or `x-namespace: default`")
		expect(tenant, all, http.StatusOK, "row of ann", "x-namespace", "ann")
		expect(tenant, all, http.StatusOK, "row of default", "x-namespace", "default")
		expect(tenant, bound, http.StatusOK, "row of default")
		expect(other, all, http.StatusOK, "row of default")
	}
}

// A new database does not stop the applications that reach default by the name of a node.
func TestAdvertisedNameMeansNoTenant(t *testing.T) {
	s := serve(t, db.Config{Advertise: "db1.localhost:4001"}, httpapi.Options{})
	all := s.control("user", "add", "operator", "role=admin")
	s.control("database", "create", "db1")
	s.expect("GET", "/db/query?q=select+7", func(r *http.Request) {
		bearer(all)(r)
		r.Host = "db1.localhost:4001"
	}, http.StatusOK, "[[7]]")
}
