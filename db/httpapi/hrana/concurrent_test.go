package hrana_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"
)

// A concurrent transaction at any node lets others write. Its conflict has SQLite's code, at a statement and at COMMIT.
func TestConcurrent(t *testing.T) {
	withServers(t, 3, func(t *testing.T, s *servers) {
		s.pipeline(t, 1, executeBody("create table t(a)")).expect(t, http.StatusOK, `"type":"ok"`)
		begin := func(node int, statement string) string {
			return tokenOf(t, s.pipeline(t, node, fmt.Sprintf(
				`{"requests":[{"type":"execute","stmt":{"sql":"BEGIN CONCURRENT"}},{"type":"execute","stmt":{"sql":%q}}]}`, statement)))
		}
		const conflict = `"code":"SQLITE_BUSY","extended_code":"SQLITE_BUSY_SNAPSHOT"`
		const counts = "insert into t select count(*) from t returning a"
		atStatement, atCommit, first, second := begin(1, counts), begin(2, counts), begin(3, "insert into t values(1)"), begin(1, "insert into t values(2)")
		for _, token := range []string{second, first} {
			if a := s.pipeline(t, 2, continued(token, "commit")); a.status != http.StatusOK || strings.Contains(a.body, "error") {
				t.Errorf("the commit of an insert: %d %s", a.status, a.body)
			}
		}
		s.pipeline(t, 3, continued(atStatement, "select 1", "rollback")).expect(t, http.StatusOK, conflict)
		s.pipeline(t, 3, continued(atCommit, "commit")).expect(t, http.StatusOK, conflict)
		s.expectRows(t, 3, 2)
	})
}

// ROLLBACK fails if the leader was lost before it could confirm provisional results. The transaction ends nevertheless.
func TestUnconfirmedRollback(t *testing.T) {
	withServers(t, 3, func(t *testing.T, s *servers) {
		leader := s.cluster.Leader().Number()
		follower := leader%3 + 1
		s.pipeline(t, follower, executeBody("create table t(a)")).expect(t, http.StatusOK, `"type":"ok"`)
		token := tokenOf(t, s.pipeline(t, follower, beginBody, "X-Rsqld-Level", "session")) // at the default level nothing is provisional
		s.cluster.Node(leader).Kill()
		a := s.pipeline(t, follower, continued(token, "rollback", "commit"))
		a.expect(t, http.StatusOK, `"code":"NO_QUORUM"`)
		a.expect(t, http.StatusOK, "no transaction is active")
	})
}

// After a conflict at COMMIT, the transaction is open for the client, as on a file, until it rolls back or begins again.
func TestRequestsAfterFailedCommit(t *testing.T) {
	withServers(t, 2, func(t *testing.T, s *servers) {
		const ok, conflict = `"results":[{"type":"ok"`, `"extended_code":"SQLITE_BUSY_SNAPSHOT"`
		send := func(token, statement, want string) string {
			t.Helper()
			a := s.pipeline(t, 2, fmt.Sprintf(`{"baton":%q,"requests":[{"type":"execute","stmt":{"sql":%q}}]}`, token, statement))
			a.expect(t, http.StatusOK, want)
			var next struct{ Baton string }
			if err := json.Unmarshal([]byte(a.body), &next); err != nil {
				t.Fatal(err)
			}
			return next.Baton
		}
		failCommit := func() string {
			token := send(send("", "begin concurrent", ok), "insert into t select count(*) from t returning a", ok)
			s.alone(t, 1, "insert into t values(0)")
			send(token, "commit", conflict)
			return send(token, "commit", conflict) // the answer was lost
		}
		s.alone(t, 1, "create table t(a)")
		token := send(failCommit(), "insert into t values(1)", "must roll back")
		token = send(send(token, "commit", "must roll back"), "rollback", ok)
		send(token, "rollback", "no transaction is active")
		s.expectRows(t, 1, 1)
		send(send(send(failCommit(), "begin concurrent", ok), "insert into t values(1)", ok), "commit", ok)
		s.expectRows(t, 1, 3)
	})
}
