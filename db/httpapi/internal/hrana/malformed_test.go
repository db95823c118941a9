package hrana_test

import (
	"net/http"
	"testing"
)

// A malformed request is named, and no request of its pipeline is executed.
func TestMalformedRequests(t *testing.T) {
	argument := func(value string) string {
		return `{"type":"execute","stmt":{"sql":"select ?","args":[` + value + `]}}`
	}
	condition := func(c string) string {
		return `{"type":"batch","batch":{"steps":[{"condition":` + c + `,"stmt":{"sql":"select 1"}}]}}`
	}
	withServers(t, 1, func(t *testing.T, s *servers) {
		s.pipeline(t, 1, executeBody("create table t(a)")).expect(t, http.StatusOK, `"type":"ok"`)
		for _, test := range []struct{ request, says string }{
			{`{"type":"exec"}`, "request 1: unknown type"},
			{`{"type":"store_sql","sql":"select 1"}`, "needs the fields sql and sql_id"},
			{`{"type":"close_sql"}`, "sql_id is missing"},
			{`{"type":"sequence"}`, "exactly one of the fields"},
			{argument(`{"type":"text","value":"` + "\xff" + `"}`), "not valid UTF-8"},
			{argument(`{"type":"text","value":null}`), "it is null"},
			{argument(`{"type":"blob"}`), "needs the field base64"},
			{argument(`{"type":"date"}`), "use null, integer, float, text or blob"},
			{condition(`{"type":"not"}`), "has no field cond"},
			{condition(`{"type":"xor"}`), "condition has the unknown type"},
		} {
			body := `{"requests":[{"type":"execute","stmt":{"sql":"insert into t values(1)"}},` + test.request + `]}`
			s.pipeline(t, 1, body).expect(t, http.StatusBadRequest, test.says)
		}
		s.expectRows(t, 1, 0)
	})
}
