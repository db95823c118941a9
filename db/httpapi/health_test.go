package httpapi_test

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/httpapi"
)

// The metrics contain the requests of clients by type, level and result, and need a token.
func TestMetrics(t *testing.T) {
	s := serve(t, db.Config{}, httpapi.Options{})
	s.expect("GET", "/metrics", nil, http.StatusUnauthorized, "token")
	token := s.control("user", "add", "prometheus", "role=read")
	s.expect("GET", "/sql", statement(token, "select 1"), http.StatusOK, "1")
	s.expect("GET", "/sql", statement(token, "create table t(a)"), http.StatusBadRequest, "may not write")
	_, body := s.send("GET", "/metrics", bearer(token))
	for _, want := range []string{
		`rsqld_requests_total{level="linearizable",result="ok",type="read"} 1`,
		`rsqld_requests_total{level="linearizable",result="denied",type="write"} 1`,
		`rsqld_request_duration_seconds_count{type="read"} 1`, `rsqld_role{role="leader"} 1`, "rsqld_leader_known 1", "rsqld_voters 1",
		"rsqld_log_sync_duration_seconds_count", "go_goroutines", "rsqld_commit_duration_seconds_bucket",
	} {
		if !strings.Contains(body, want) {
			t.Errorf("%s is not in\n%s", want, body)
		}
	}
}

// An administrator sees the most expensive statements without their values. Slow ones are logged.
func TestStatements(t *testing.T) {
	s := serve(t, db.Config{SlowStatement: time.Nanosecond}, httpapi.Options{})
	writer, admin := s.control("user", "add", "shop"), s.control("user", "add", "ann", "role=admin")
	s.expect("GET", "/sql", statement(writer, "create table t(a)"), http.StatusOK, "")
	for _, value := range []string{"'secret'", "'other'"} {
		s.expect("GET", "/sql", statement(writer, "insert into t values ("+value+")"), http.StatusOK, "")
	}
	s.expect("GET", "/v1/statements", bearer(writer), http.StatusForbidden, "role admin")
	_, body := s.send("GET", "/v1/statements", bearer(admin))
	if !strings.Contains(body, `"statement":"insert into t values (?)"`) || !strings.Contains(body, `"count":2`) || strings.Contains(body, "secret") {
		t.Errorf("the statements are %s", body)
	}
	if said := s.log.String(); !strings.Contains(said, `sql="insert into t values (?)"`) || !strings.Contains(said, "user=shop") || strings.Contains(said, "'secret'") {
		t.Errorf("the log is\n%s", said)
	}
}

// Only administrators may read profiles.
func TestProfiles(t *testing.T) {
	s := serve(t, db.Config{}, httpapi.Options{})
	writer, admin := s.control("user", "add", "shop"), s.control("user", "add", "ann", "role=admin")
	s.expect("GET", "/debug/pprof/goroutine?debug=1", nil, http.StatusUnauthorized, "token")
	s.expect("GET", "/debug/pprof/goroutine?debug=1", bearer(writer), http.StatusForbidden, "role admin")
	s.expect("GET", "/debug/pprof/goroutine?debug=1", bearer(admin), http.StatusOK, "goroutine profile")
}
