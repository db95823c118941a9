package hrana_test

import (
	"fmt"
	"net/http"
	"regexp"
	"testing"
	"time"
)

var (
	batonField        = regexp.MustCompile(`"baton":"([^"]+)"`)
	sessionStateField = regexp.MustCompile(`"state":"([^"]+)"`)
)

// interact sends a statement to /v1/session of the i-th node.
func (s *servers) interact(t testing.TB, i int, token, sql string) answer {
	t.Helper()
	return s.post(t, i, "/v1/session", fmt.Sprintf(`{"baton":%q,"stmt":{"sql":%q}}`, token, sql))
}

// field returns the last value of a field in the lines of an answer.
func (a answer) field(t testing.TB, field *regexp.Regexp) string {
	t.Helper()
	found := field.FindAllStringSubmatch(a.body, -1)
	if found == nil {
		t.Fatalf("%d %.1000s does not match %s", a.status, a.body, field)
	}
	return found[len(found)-1][1]
}

// Without a transaction, the client has the whole session and continues it at any node.
func TestInteractiveState(t *testing.T) {
	withServers(t, 3, func(t *testing.T, s *servers) {
		s.pipeline(t, 1, executeBody("create table t(a)")).expect(t, http.StatusOK, `"type":"ok"`)
		state := s.interact(t, 1, "", "pragma foreign_keys=off").field(t, sessionStateField)
		s.interact(t, 2, state, "pragma foreign_keys").expect(t, http.StatusOK, `"value":"0"`)
		// The first line of such a large answer precedes the end of the write, so it has the token of an open stream.
		const large = "insert into t values(1), (2), (3), (4) returning zeroblob(1000000)"
		state = s.interact(t, 3, state, large).field(t, sessionStateField)
		s.interact(t, 1, state, "select changes()").expect(t, http.StatusOK, `"value":"4"`)
		time.Sleep(time.Second)
		if open := s.sessions.Load(); open != 0 {
			t.Errorf("%d sessions are open", open)
		}

		begun := s.interact(t, 1, state, "begin")
		read := s.interact(t, 2, begun.field(t, batonField), "select last_insert_rowid()")
		read.expect(t, http.StatusOK, `"value":"4"`)
		read.expect(t, http.StatusOK, `"transaction":"open"`)
		s.interact(t, 3, read.field(t, batonField), "end").expect(t, http.StatusOK, `"transaction":"none"`)
	})
}

// A transaction of a person lasts without requests for an hour, and no longer.
func TestInteractiveIdle(t *testing.T) {
	withServers(t, 1, func(t *testing.T, s *servers) {
		s.pipeline(t, 1, executeBody("create table t(a)")).expect(t, http.StatusOK, `"type":"ok"`)
		forgotten := s.interact(t, 1, "", "begin").field(t, batonField)
		time.Sleep(2 * time.Second)
		token := s.interact(t, 1, "", "begin").field(t, batonField)
		token = s.interact(t, 1, token, "insert into t values(1)").field(t, batonField)
		time.Sleep(time.Hour - time.Second)
		s.interact(t, 1, token, "commit").expect(t, http.StatusOK, `"type":"step_end"`)
		s.interact(t, 1, forgotten, "insert into t values(2)").expect(t, http.StatusGone, "STREAM_EXPIRED")
		s.expectRows(t, 1, 1)
	})
}

// The rest of a transaction whose stream is gone is not executed on its own.
func TestInteractiveLost(t *testing.T) {
	withServers(t, 1, func(t *testing.T, s *servers) {
		s.pipeline(t, 1, executeBody("create table t(a)")).expect(t, http.StatusOK, `"type":"ok"`)
		for _, test := range []struct{ sql, result, transaction string }{
			{"insert into t values(1)", "TRANSACTION_LOST", "failed"},
			{"commit", "TRANSACTION_LOST", "none"},
			{"rollback", `"type":"step_end"`, "none"},
		} {
			a := s.post(t, 1, "/v1/session", fmt.Sprintf(`{"lost":true,"stmt":{"sql":%q}}`, test.sql))
			a.expect(t, http.StatusOK, test.result)
			a.expect(t, http.StatusOK, fmt.Sprintf(`"transaction":%q`, test.transaction))
		}
		s.expectRows(t, 1, 0)
	})
}

// A statement runs only in the database with the id that the client expects.
func TestInteractiveDatabaseID(t *testing.T) {
	withServers(t, 1, func(t *testing.T, s *servers) {
		s.pipeline(t, 1, executeBody("create table t(a)")).expect(t, http.StatusOK, `"type":"ok"`)
		const insert = `{"database_id":"%d","stmt":{"sql":"insert into t values(1)"}}`
		s.post(t, 1, "/v1/session", fmt.Sprintf(insert, 7)).expect(t, http.StatusConflict, "DATABASE_REPLACED")
		s.post(t, 1, "/v1/session", fmt.Sprintf(insert, 0)).expect(t, http.StatusOK, `"type":"step_end"`)
		s.expectRows(t, 1, 1)
	})
}

// With a key for each statement, a write is executed once at any node, and all else runs as without a key.
func TestInteractiveKey(t *testing.T) {
	withServers(t, 3, func(t *testing.T, s *servers) {
		token := ""
		for i, test := range []struct {
			sql   string
			sends int
		}{
			{"create table t(a)", 3}, {"insert into t values(1)", 3}, {"vacuum", 2}, {"pragma foreign_keys=off", 2},
			{"begin immediate", 1}, {"insert into t values(2)", 1}, {"savepoint s", 1}, {"delete from t", 1},
			{"rollback to s", 1}, {"commit", 2},
			{"savepoint s", 1}, {"insert into t values(3)", 1}, {"release s", 1},
		} {
			body := fmt.Sprintf(`{"baton":%q,"stmt":{"sql":%q}}`, token, test.sql)
			for node := range test.sends {
				a := s.post(t, 1+node, "/v1/session", body, "Idempotency-Key", fmt.Sprint(i))
				a.expect(t, http.StatusOK, `"type":"step_end"`)
				token = a.field(t, batonField)
			}
		}
		s.expectRows(t, 1, 3)
	})
}
