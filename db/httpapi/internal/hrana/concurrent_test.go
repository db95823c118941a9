package hrana_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"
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

// After a conflict at COMMIT, the transaction is open for the client, as on a file, until a write has failed.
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
		token = send(send(token, "commit", wasLost), "rollback", ok)
		send(token, "rollback", "no transaction is active")
		s.expectRows(t, 1, 1)
		send(send(send(failCommit(), "begin concurrent", ok), "insert into t values(1)", ok), "commit", ok)
		s.expectRows(t, 1, 3)
	})
}

// Under always-concurrent, the transactions of transaction("write") and of the console overlap. Their results are
// provisional, so ROLLBACK fails after their loss.
func TestAlwaysConcurrent(t *testing.T) {
	withStreamIdle(t, 2, time.Minute, func(t *testing.T, s *servers) {
		if _, err := s.cluster.Leader().Control("set", "sql.transactions.default=always-concurrent"); err != nil {
			t.Fatal(err)
		}
		s.alone(t, 2, "create table t(a)")
		var clients []*lifelong
		for node := 1; node <= 2; node++ {
			c := &lifelong{t: t, servers: s, node: node, form: "execute"}
			c.send("BEGIN IMMEDIATE", "")
			c.send("insert into t values(1)", "")
			clients = append(clients, c)
		}
		token := ""
		for _, sql := range []string{"begin immediate", "insert into t values(1)"} {
			token = s.interact(t, 1, token, sql).field(t, batonField)
		}
		clients[1].send("commit", "")
		s.interact(t, 1, token, "commit").expect(t, http.StatusOK, `"transaction":"none"`)
		clients[0].send("commit", "")
		s.expectRows(t, 1, 3)

		lost := &lifelong{t: t, servers: s, node: 1, form: "execute", token: tokenOf(t, s.pipeline(t, 1, beginBody))}
		time.Sleep(2 * time.Minute)
		lost.send("rollback", wasLost)
	})
}
