package hrana_test

import (
	"net/http"
	"testing"
)

func TestRowCounts(t *testing.T) {
	t.Parallel()
	withServers(t, 1, func(t *testing.T, s *servers) {
		for _, test := range []struct{ stmt, want string }{
			{`"sql":"create table t(a)"`, `"rows_read":0,"rows_written":0,`},
			{`"sql":"insert into t values(1), (2), (3)"`, `"rows_read":0,"rows_written":3,`},
			{`"sql":"select * from t"`, `"rows_read":3,"rows_written":0,`},
			{`"sql":"select * from t","want_rows":false`, `"rows_read":3,"rows_written":0,`},
			{`"sql":"delete from t where rowid = 1 returning a"`, `"rows_read":1,"rows_written":1,`},
		} {
			s.post(t, 1, "/v1/execute", `{"stmt":{`+test.stmt+`}}`).expect(t, http.StatusOK, test.want)
		}
	})
}
