package hrana_test

import (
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
		s.pipeline(t, 3, continued(atStatement, "select 1")).expect(t, http.StatusOK, conflict)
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
