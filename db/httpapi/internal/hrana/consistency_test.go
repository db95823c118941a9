package hrana_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"
)

// TestOwnWrites proves that a client without the headers of rsqld reads its writes at a node that lags, whichever stream has
// written them, and that replication_index is returned and observed.
func TestOwnWrites(t *testing.T) {
	withServers(t, 3, func(t *testing.T, s *servers) {
		leader := s.cluster.Leader().Number()
		late := leader%3 + 1
		s.pipeline(t, leader, executeBody("create table t(a)"))
		older := anyToken.FindStringSubmatch(s.post(t, late, "/v3/cursor", cursorOf("", "select * from t")).body)[1]
		s.cluster.Network.Slow(func(from, to int) bool { return from == late && to != 0 }, 20*time.Millisecond)
		const count = `{"sql":"select count(*) from t"`
		for i, read := range []struct{ path, body, level string }{
			{"/v2/pipeline", executeBody("select count(*) from t"), ""},
			{"/v2/pipeline", continued(older, "select count(*) from t"), ""},
			{"/v2/pipeline", executeBody("begin transaction readonly", "select count(*) from t", "commit"), ""},
			{"/v3/cursor", cursorOf("", "select count(*) from t"), ""},
			{"/v1/execute", `{"stmt":` + count + `}}`, ""},
			{"/v1/execute", `{"stmt":` + count + `,"replication_index":INDEX}}`, "session"},
			{"/v1/batch", `{"batch":{"steps":[{"stmt":` + count + `}}],"replication_index":"INDEX"}}`, "session"},
		} {
			written := s.pipeline(t, leader, executeBody("insert into t values(1)"))
			index := written.header.Get("X-Rsqld-Index")
			written.expect(t, http.StatusOK, `"replication_index":"`+index+`"`)
			s.post(t, late, read.path, strings.Replace(read.body, "INDEX", index, 1), "X-Rsqld-Level", read.level).
				expect(t, http.StatusOK, fmt.Sprintf(`"value":"%d"`, i+1))
		}
		s.pipeline(t, leader, executeBody("alter table t add column added"))
		s.pipeline(t, late, `{"requests":[{"type":"describe","sql":"select * from t"}]}`).expect(t, http.StatusOK, `"name":"added"`)
	})
}

// A statement that needs no index does not wait for that of its request at a node that lags, and the response repeats it.
func TestNoWaitForLaterIndex(t *testing.T) {
	withServers(t, 3, func(t *testing.T, s *servers) {
		leader := s.cluster.Leader().Number()
		late := leader%3 + 1
		s.pipeline(t, late, executeBody("create table t(a)", "select * from t"))
		s.cluster.Network.Cut(func(from, to int) bool { return to == late && from != 0 }, 0)
		written := s.pipeline(t, leader, executeBody("insert into t values(1)")).header.Get("X-Rsqld-Index")
		start := time.Now() // virtual
		a := s.pipeline(t, late, executeBody("pragma table_info(t)"), "X-Rsqld-Level", "local", "X-Rsqld-Index", written)
		a.expect(t, http.StatusOK, `"value":"a"`)
		if index, took := a.header.Get("X-Rsqld-Index"), time.Since(start); index != written || took >= time.Second {
			t.Errorf("the request takes %v, and returns the index %s instead of %s", took, index, written)
		}
	})
}
