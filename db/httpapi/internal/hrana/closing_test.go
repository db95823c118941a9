package hrana_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"
)

// A statement fails only if its client could take a transaction for open that the request has rolled back.
func TestClosedTransaction(t *testing.T) {
	const insert = "insert into t values(1)"
	withServers(t, 1, func(t *testing.T, s *servers) {
		s.pipeline(t, 1, executeBody("create table t(a)"))
		s.pipeline(t, 1, executeBody("savepoint s", insert)).expect(t, http.StatusOK, "closes its stream")
		if a := s.pipeline(t, 1, executeBody("savepoint s", insert, "rollback to s")); strings.Contains(a.body, "error") {
			t.Errorf("a dry run: %s", a.body)
		}
		for _, test := range []struct {
			earlier, last  string
			failures, rows int
		}{
			{"begin", insert, 1, 0},
			{"begin;" + insert, "select 1;" + insert, 2, 0},
			{"begin;savepoint s", insert + ";release s", 2, 0},
			{"savepoint s", insert + ";rollback to s", 2, 0},
			{"select 1", "begin", 1, 0},
			{"select 1", "savepoint s", 1, 0},
			{"begin", insert + ";commit;begin immediate", 1, 1},
			{"select 1", "savepoint s;" + insert, 2, 0},
			{"select 1", "savepoint s;" + insert + ";rollback to s", 3, 0},
			{"select 1", "savepoint s;" + insert + ";release s", 0, 1},
			{"begin", insert + ";commit", 0, 1},
			{"begin", insert + ";rollback", 0, 0},
			{"savepoint s", insert + ";release s", 0, 1},
			{"select 1", "begin;" + insert + ";savepoint s", 0, 0},
			{"begin transaction readonly", "select 1", 0, 0},
		} {
			for _, form := range []string{"execute", "batch", "sequence", "stored"} {
				first, last := fmt.Sprintf(requestForms["sequence"], "delete from t;"+test.earlier), ""
				for id, sql := range strings.Split(test.last, ";") {
					if form == "stored" {
						first += fmt.Sprintf(`,{"type":"store_sql","sql_id":%d,"sql":%q}`, id, sql)
						last += fmt.Sprintf(`{"type":"execute","stmt":{"sql_id":%d}},`, id)
					} else {
						last += fmt.Sprintf(requestForms[form], sql) + ","
					}
				}
				token := anyTokenOf(t, s.pipeline(t, 1, `{"requests":[`+first+`]}`))
				last += `{"type":"get_autocommit"},{"type":"close"}`
				a := s.pipeline(t, 1, `{"baton":"`+token+`","requests":[`+last+`]}`)
				if strings.Count(a.body, `"message"`) != test.failures ||
					strings.Count(a.body, "closes its stream") != test.failures {
					t.Errorf("%+v by %s: %s", test, form, a.body)
				}
				s.expectRows(t, 1, test.rows)
			}
		}
	})
}

// The package libsql closes its stream with COMMIT, and describes each statement. TypeORM needs the ROLLBACK after it.
func TestRollbackAfterClosingCommit(t *testing.T) {
	withStreamIdle(t, 1, 10*time.Second, func(t *testing.T, s *servers) {
		s.pipeline(t, 1, executeBody("create table p(id primary key)",
			"create table t(a references p deferrable initially deferred)"))
		for idle, want := range map[time.Duration]string{0: "FOREIGN KEY", time.Minute: wasLost} {
			token := tokenOf(t, s.pipeline(t, 1, beginBody))
			time.Sleep(idle)
			a := s.pipeline(t, 1, fmt.Sprintf(`{"baton":%q,"requests":[`+requestForms["batch"]+
				`,{"type":"get_autocommit"},{"type":"close"}]}`, token, "COMMIT"))
			a.expect(t, http.StatusOK, `"results":[{"type":"error"`)
			a.expect(t, http.StatusOK, want)
			a = s.pipeline(t, 1, `{"baton":"`+anyTokenOf(t, a)+`","requests":[{"type":"describe","sql":"ROLLBACK"}]}`)
			a.expect(t, http.StatusOK, `"results":[{"type":"ok"`)
			a = s.pipeline(t, 1, continued(anyTokenOf(t, a), "ROLLBACK"))
			a.expect(t, http.StatusOK, `"results":[{"type":"ok"`)
			s.expectRows(t, 1, 0)
		}
	})
}

// The package libsql closes its stream with a statement that was prepared before BEGIN. A program that then sends
// ROLLBACK must see the first error. One that sends none must not continue in a transaction that nobody commits.
func TestPreparedBeforeBegin(t *testing.T) {
	withServers(t, 1, func(t *testing.T, s *servers) {
		const insert = "insert into t values(1)"
		abandon := func() (token string) {
			token = tokenOf(t, s.pipeline(t, 1, beginBody))
			a := s.pipeline(t, 1, fmt.Sprintf(`{"baton":%q,"requests":[`+requestForms["batch"]+
				`,{"type":"get_autocommit"},{"type":"close"}]}`, token, insert))
			a.expect(t, http.StatusOK, `"results":[{"type":"error"`)
			a.expect(t, http.StatusOK, "closes its stream")
			return anyTokenOf(t, a)
		}
		s.pipeline(t, 1, executeBody("create table t(a)"))
		s.pipeline(t, 1, continued(abandon(), "ROLLBACK")).expect(t, http.StatusOK, `"results":[{"type":"ok"`)
		s.expectRows(t, 1, 0)

		a := s.pipeline(t, 1, fmt.Sprintf(`{"baton":%q,"requests":[`+requestForms["batch"]+
			`,{"type":"get_autocommit"}]}`, abandon(), insert))
		a.expect(t, http.StatusOK, "must roll back")
		s.pipeline(t, 1, continued(anyTokenOf(t, a), insert)).expect(t, http.StatusOK, `"results":[{"type":"ok"`)
		s.expectRows(t, 1, 1)
	})
}

// A client that sends its statements together with BEGIN takes them for a transaction, even if the lock is busy.
func TestBusyBegin(t *testing.T) {
	withServers(t, 1, func(t *testing.T, s *servers) {
		s.pipeline(t, 1, executeBody("create table t(a)"))
		token, waiter := tokenOf(t, s.pipeline(t, 1, beginBody)), make(chan answer, 1)
		go func() {
			a, err := s.try(t.Context(), 1, "/v2/pipeline", executeBody("begin immediate", "insert into t values(2)", "rollback"))
			if err != nil {
				t.Error(err)
			}
			waiter <- a
		}()
		for range 12 { // longer than the busy timeout
			time.Sleep(time.Second)
			read := fmt.Sprintf(`{"baton":%q,"requests":[`+requestForms["execute"]+`]}`, token, "select 1")
			token = tokenOf(t, s.pipeline(t, 1, read))
		}
		s.pipeline(t, 1, continued(token, "rollback"))
		(<-waiter).expect(t, http.StatusOK, "SQLITE_BUSY")
		s.expectRows(t, 1, 0)
	})
}
