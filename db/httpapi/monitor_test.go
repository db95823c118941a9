package httpapi_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/httpapi"
)

// A monitor reads health and metrics. No path gives it a row, a definition or a statement.
func TestMonitorReadsNoRow(t *testing.T) {
	s := serve(t, db.Config{}, httpapi.Options{})
	admin, monitor := s.control("user", "add", "ann", "role=admin"), s.control("user", "add", "prom", "role=monitor")
	s.control("set", "changes.keep=1h")
	s.write(admin, "default", "create table t(hidden)", "insert into t values('hidden')")
	for path, part := range map[string]string{
		"/metrics": "rsqld_term", "/v1/status": `"nodes"`, "/v1/user": `"monitor"`, "/nodes": "leader",
	} {
		s.expect("GET", path, bearer(monitor), http.StatusOK, part)
	}
	for path := range strings.FieldsSeq(`/v1/watch /v1/path?index=3 /v1/statements /v1/plans
		/v1/sessions /v1/users /debug/pprof/ /db/backup /db/backup?fmt=sql`) {
		s.expect("GET", path, bearer(monitor), http.StatusForbidden, "role")
	}
	s.expect("GET", "/v1/changes?from=1", bearer(monitor), http.StatusUnauthorized, "needs role read")
	pipeline := func(request string) string { return `{"requests":[` + request + `]}` }
	for _, request := range [][2]string{
		{"/db/query?level=none", `["select * from t"]`},
		{"/db/query?level=strong", `["select * from t"]`},
		{"/db/request?transaction", `["select * from t"]`},
		{"/v3/pipeline", pipelineOf("", "begin", "select * from t", "pragma table_info(t)")},
		{"/v3/pipeline", pipeline(`{"type":"describe","sql":"select * from t"}`)},
		{"/v3/cursor", `{"batch":{"steps":[{"stmt":{"sql":"select * from t"}}]}}`},
	} {
		if _, body := s.post(request[0], admin, request[1]); !strings.Contains(body, "hidden") {
			t.Errorf("%s gives an administrator %s", request, body)
		}
		_, body := s.post(request[0], monitor, request[1])
		if strings.Contains(body, "hidden") || !strings.Contains(body, "role") {
			t.Errorf("%s gives a monitor %s", request, body)
		}
	}
	s.expect("POST", "/v1/users/ann/tokens", with(admin, `{"role":"monitor"}`), http.StatusBadRequest, "add a user")
}
