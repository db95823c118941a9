package hrana_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
)

// In sqld a temporary table lasts, so the statements that are meant for it must not reach a real one of its name.
func TestTemporaryTableUncoversNothing(t *testing.T) {
	const create, stopped = "create temp table t(a)", "without its temporary object"
	withServers(t, 1, func(t *testing.T, s *servers) {
		s.pipeline(t, 1, executeBody("create table t as select 1 as a"))
		for _, statements := range [][]string{
			{create, "delete from t"},
			{"begin", create, "commit", "rollback", "delete from t"},
			{"savepoint s", create, "release s", "delete from t"},
			{"begin", "create temp table t as select * from none", "delete from t", "commit", "rollback"},
		} {
			cursor := cursorOf("", statements...)
			for path, body := range map[string]string{
				"/v2/pipeline": executeBody(statements...),
				"/v3/cursor":   cursor,
				"/v1/batch":    strings.Replace(cursor, `"baton":"",`, "", 1),
			} {
				s.post(t, 1, path, body).expect(t, http.StatusOK, stopped)
				s.expectRows(t, 1, 1)
			}
		}

		step := func(after int, sql string) string {
			return fmt.Sprintf(`,{"condition":{"type":"ok","step":%d},"stmt":{"sql":%q}}`, after, sql)
		}
		atomic := `{"requests":[{"type":"batch","batch":{"steps":[{"stmt":{"sql":"begin"}}` + step(0, create) +
			step(1, "select 1") + step(2, "commit") + `,{"stmt":{"sql":"rollback"}}]}},` +
			fmt.Sprintf(requestForms["sequence"], "delete from t") + `,{"type":"close"}]}`
		s.pipeline(t, 1, atomic).expect(t, http.StatusOK, stopped)
		s.pipeline(t, 1, atomic, "Idempotency-Key", "k").expect(t, http.StatusOK, stopped)
		s.expectRows(t, 1, 1)

		begin := fmt.Sprintf(requestForms["sequence"], "savepoint s;"+create)
		token := anyTokenOf(t, s.pipeline(t, 1, `{"requests":[`+begin+`]}`))
		a := s.post(t, 1, "/v3/cursor", cursorOf(token, "release s", "delete from t"))
		a.expect(t, http.StatusOK, "so the transaction was rolled back")
		a.expect(t, http.StatusOK, stopped)
		s.expectRows(t, 1, 1)

		// Other errors stop nothing.
		s.pipeline(t, 1, executeBody("begin", "create temp table s(a)", "wrong", "commit", "wrong", "delete from t"))
		s.expectRows(t, 1, 0)
	})
}
