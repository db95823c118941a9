package hrana_test

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/httpapi/internal/hrana"
)

// tokenOf returns the stream token of a response.
func tokenOf(t testing.TB, a answer) string {
	t.Helper()
	found := tokenField.FindStringSubmatch(a.body)
	if a.status != http.StatusOK || found == nil {
		t.Fatalf("no stream token in %d %.500s", a.status, a.body)
	}
	return found[1]
}

// continued returns the body of a pipeline that executes statements on the stream of a stream token.
func continued(token string, statements ...string) string {
	return `{"baton":"` + token + `",` + executeBody(statements...)[1:]
}

const beginBody = `{"requests":[{"type":"execute","stmt":{"sql":"begin immediate"}},{"type":"execute","stmt":{"sql":"insert into t values(1)"}}]}`

// TestStreamTokens proves that each node accepts a stream token, that it is valid once, and only for the user who opened the stream.
func TestStreamTokens(t *testing.T) {
	withServers(t, 3, func(t *testing.T, s *servers) {
		s.pipeline(t, 1, executeBody("create table t(a)"))
		first := tokenOf(t, s.pipeline(t, 1, beginBody, "Authorization", "ann"))
		forged := first[:len(first)-1] + "-"
		if forged == first {
			forged = first[:len(first)-1] + "A"
		}
		for name, request := range map[string]answer{
			"another user":                 s.pipeline(t, 1, continued(first, "select 1"), "Authorization", "bob"),
			"another user at another node": s.pipeline(t, 2, continued(first, "select 1"), "Authorization", "bob"),
			"forged":                       s.pipeline(t, 1, continued(forged, "select 1"), "Authorization", "ann"),
		} {
			if request.status != http.StatusNotFound || !strings.Contains(request.body, "STREAM_NOT_FOUND") {
				t.Errorf("%s: %d %s", name, request.status, request.body)
			}
		}
		// An unknown node.
		s.pipeline(t, 2, continued("Z"+first[1:], "select 1"), "Authorization", "ann").expect(t, http.StatusOK, mustRollBack)
		second := tokenOf(t, s.pipeline(t, 2, `{"baton":"`+first+`","requests":[{"type":"execute","stmt":{"sql":"insert into t values(2)"}}]}`, "Authorization", "ann"))
		// A used stream token.
		s.pipeline(t, 3, continued(first, "commit"), "Authorization", "ann").expect(t, http.StatusNotFound, "")
		last := s.pipeline(t, 3, continued(second, "commit"), "Authorization", "ann")
		if last.status != http.StatusOK || strings.Contains(last.body, `"error"`) {
			t.Fatalf("commit through another node: %d %s", last.status, last.body)
		}
		index := last.header.Get("X-Rsqld-Index")
		s.pipeline(t, 2, executeBody("select count(*) from t"), "X-Rsqld-Index", index).expect(t, http.StatusOK, `"value":"2"`)
		lost := tokenOf(t, s.pipeline(t, 1, beginBody, "Authorization", "ann"))
		s.http[0].Close()
		// A node that cannot be reached.
		s.pipeline(t, 2, continued(lost, "select 1"), "Authorization", "ann").expect(t, http.StatusOK, mustRollBack)
	})
}

// TestStateToken proves that a client can continue a stream that it has not closed at any node, also after the first one has
// stopped, and that the session's values are preserved. The stream needs no session between the requests.
func TestStateToken(t *testing.T) {
	withServers(t, 3, func(t *testing.T, s *servers) {
		open := func(token, sql string) string {
			return fmt.Sprintf(`{"baton":%q,"requests":[{"type":"execute","stmt":{"sql":%q}}]}`, token, sql)
		}
		s.pipeline(t, 1, executeBody("create table t(a)"))
		state := regexp.MustCompile(`"baton":"(state[^"]+)"`)
		found := state.FindStringSubmatch(s.pipeline(t, 1, open("", "insert into t values(1), (2)")).body)
		if found == nil || s.sessions.Load() != 0 {
			t.Fatalf("the stream token is %v, and %d sessions are in use", found, s.sessions.Load())
		}
		s.http[0].Close()
		for i := 2; i <= 3; i++ {
			s.pipeline(t, i, open(found[1], "select last_insert_rowid() + (select count(*) from t)")).expect(t, http.StatusOK, `"value":"4"`)
		}
		// An invalid state.
		s.pipeline(t, 2, open("state.gICA", "select 1")).expect(t, http.StatusBadRequest, "")
		if n := s.sessions.Load(); n != 0 {
			t.Errorf("%d sessions are in use", n)
		}
	})
}

// TestRepeatedCommit proves that each node returns the result of a commit again, also when the node that had the
// transaction has stopped. A transaction that was lost with its node is not committed.
func TestRepeatedCommit(t *testing.T) {
	withServers(t, 3, func(t *testing.T, s *servers) {
		s.pipeline(t, 1, executeBody("create table t(a)"))
		committed := continued(tokenOf(t, s.pipeline(t, 1, beginBody)), "commit")
		repeat := func(i int, body, want string) {
			t.Helper()
			s.pipeline(t, i, body, "Idempotency-Key", "commit").expect(t, http.StatusOK, want)
		}
		const success = `"affected_row_count":0`
		for i := 1; i <= 3; i++ {
			repeat(i, committed, success)
		}
		lost := continued(tokenOf(t, s.pipeline(t, 1, beginBody)), "commit")
		s.http[0].Close()
		s.cluster.Node(1).Kill()
		repeat(2, committed, success)
		repeat(3, lost, "the transaction was not committed")
		repeat(2, lost, "the transaction was not committed")
		s.pipeline(t, 2, executeBody("select count(*) from t"), "X-Rsqld-Level", "linearizable").expect(t, http.StatusOK, `"value":"1"`)
	})
}

// anyTokenOf returns the token in an answer, which may be that of an open stream or a state.
func anyTokenOf(t *testing.T, a answer) string {
	t.Helper()
	rest, has := strings.CutPrefix(a.body, `{"baton":"`)
	if !has {
		t.Fatalf("no token in %d %s", a.status, a.body)
	}
	token, _, _ := strings.Cut(rest, `"`)
	return token
}

// TestRepeatedCommitForms proves that each form of a lone COMMIT can be repeated, whether its stream is still open or not.
func TestRepeatedCommitForms(t *testing.T) {
	s := start(t, 1)
	s.pipeline(t, 1, executeBody("create table t(a)"))
	rows := 0
	for _, first := range []string{"", `{"type":"store_sql","sql_id":1,"sql":"select 1"},`, `{"type":"execute","stmt":{"sql":"pragma foreign_keys=off"}},`} {
		for _, commit := range [][2]string{
			{"/v3/pipeline", `"requests":[{"type":"execute","stmt":{"sql":"commit"}}]`},
			{"/v3/pipeline", `"requests":[{"type":"sequence","sql":"END;"},{"type":"get_autocommit"}]`},
			{"/v3/cursor", `"batch":{"steps":[{"stmt":{"sql":"commit"}}]}`},
		} {
			token := tokenOf(t, s.pipeline(t, 1, strings.Replace(beginBody, "[", "["+first, 1)))
			var a answer
			for attempt := range 3 {
				if a = s.post(t, 1, commit[0], `{"baton":"`+token+`",`+commit[1]+`}`); a.status != http.StatusOK || strings.Contains(a.body, `"error"`) {
					t.Fatalf("attempt %d of %s after %s: %d %s", attempt, commit[1], first, a.status, a.body)
				}
			}
			keys := `"value":"1"`
			if strings.Contains(first, "foreign_keys=off") {
				keys = `"value":"0"`
			}
			s.pipeline(t, 1, continued(anyTokenOf(t, a), "pragma foreign_keys")).expect(t, http.StatusOK, keys)
			rows++
			s.expectRows(t, 1, rows)
		}
	}
}

// The commit of a transaction that has only read is in no log.
func TestRepeatedCommitOfReads(t *testing.T) {
	withServers(t, 2, func(t *testing.T, s *servers) {
		for _, begin := range []string{"begin", "begin concurrent", "begin transaction readonly"} {
			c := &lifelong{t: t, servers: s, node: 1, form: "execute"}
			c.send(begin, "")
			c.send("select * from sqlite_schema", "")
			for _, node := range []int{1, 1, 2} {
				s.pipeline(t, node, continued(c.token, "commit")).expect(t, http.StatusOK, `"results":[{"type":"ok"`)
			}
			time.Sleep(2 * hrana.DefaultStreamIdle)
			c.send("commit", "has written nothing")
		}
	})
}

// A retry at any node continues the stream. When its state is gone, it keeps its pragmas.
func TestStateAfterRepeatedCommit(t *testing.T) {
	withStreamIdle(t, 3, time.Minute, func(t *testing.T, s *servers) {
		s.pipeline(t, 1, executeBody("create table t(a)"))
		begin := strings.Replace(beginBody, "[", `[{"type":"sequence","sql":"pragma foreign_keys=off"},`, 1)
		commit := continued(tokenOf(t, s.pipeline(t, 1, begin)), "commit")
		commit = strings.Replace(commit, `,{"type":"close"}`, "", 1)
		first := anyTokenOf(t, s.pipeline(t, 1, commit))
		s.pipeline(t, 2, commit).expect(t, http.StatusOK, first)
		<-time.After(2 * time.Minute)
		late := s.pipeline(t, 1, commit)
		late.expect(t, http.StatusOK, `"results":[{"type":"ok"`)
		s.pipeline(t, 3, continued(anyTokenOf(t, late), "pragma foreign_keys")).expect(t, http.StatusOK, `"value":"0"`)
	})
}

// TestLostAnswer proves that the repetition of a request that has changed the database never receives an error which denies
// that: not while its stream is open, after its end, or when its node cannot be reached.
func TestLostAnswer(t *testing.T) {
	withServers(t, 2, func(t *testing.T, s *servers) {
		s.pipeline(t, 1, executeBody("create table t(a unique)", "insert into t values('used')"))
		const store, insert = `{"type":"store_sql","sql_id":1,"sql":"commit"}`, "insert into t values(null)"
		sequence := func(sql string) string { return fmt.Sprintf(`{"type":"sequence","sql":%q}`, sql) }
		var sent []string
		for i, requests := range [][2]string{
			{sequence("begin"), sequence(insert + "; commit")},
			{store + "," + sequence("begin"), sequence(insert + "; commit")},
			{store + "," + sequence("begin;"+insert), `{"type":"execute","stmt":{"sql_id":1}}`},
			{sequence("savepoint s;" + insert), sequence("release s")},
			{sequence("begin"), sequence("rollback;" + insert)},
			{sequence("begin"), sequence("insert or rollback into t values('used')") + "," + sequence(insert)},
			{store, sequence(insert)},
		} {
			token := tokenOf(t, s.pipeline(t, 1, `{"requests":[`+requests[0]+`]}`))
			body := `{"baton":"` + token + `","requests":[` + requests[1] + `]}`
			s.pipeline(t, 1, body).expect(t, http.StatusOK, "")
			s.pipeline(t, 2, body).expect(t, http.StatusInternalServerError, "OUTCOME_UNKNOWN")
			s.expectRows(t, 1, i+2)
			sent = append(sent, body)
		}
		open := tokenOf(t, s.pipeline(t, 1, beginBody))
		s.http[0].Close()
		for _, body := range sent {
			s.pipeline(t, 2, body).expect(t, http.StatusInternalServerError, "OUTCOME_UNKNOWN")
		}
		s.pipeline(t, 2, continued(open, insert)).expect(t, http.StatusOK, mustRollBack)
	})
}

// TestIdleStream proves that an idle stream ends together with its transaction.
func TestIdleStream(t *testing.T) {
	withStreamIdle(t, 1, 50*time.Millisecond, func(t *testing.T, s *servers) {
		s.pipeline(t, 1, executeBody("create table t(a)"))
		token := tokenOf(t, s.pipeline(t, 1, beginBody))
		// This write waits for the end of the transaction.
		s.pipeline(t, 1, executeBody("insert into t values(7)", "select group_concat(a) from t")).
			expect(t, http.StatusOK, `"value":"7"`)
		s.pipeline(t, 1, continued(token, "commit")).expect(t, http.StatusOK, wasLost)
	})
}

// TestLeavingClient proves that a client which leaves during a request leaves no transaction.
func TestLeavingClient(t *testing.T) {
	s := start(t, 1)
	s.pipeline(t, 1, executeBody("create table t(a)"))
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	endless := `{"requests":[{"type":"execute","stmt":{"sql":"begin"}},{"type":"execute","stmt":{"sql":"insert into t values(1)"}},
		{"type":"execute","stmt":{"sql":"with recursive n(x) as (select 1 union all select x+1 from n) select count(*) from n"}}]}`
	if a, err := s.try(ctx, 1, "/v2/pipeline", endless); err == nil {
		t.Fatalf("the endless request answers %d %s", a.status, a.body)
	}
	s.pipeline(t, 1, executeBody("insert into t values(7)", "select group_concat(a) from t")).expect(t, http.StatusOK, `"value":"7"`)
}

// TestManyStreams proves that a user who tries to open 10,000 streams receives an error after MaxStreams, that other users
// can still open some, and that the user can close them.
func TestManyStreams(t *testing.T) {
	const attempts = 10_000
	s := startWith(t, 1, time.Minute)
	const keep = `{"requests":[{"type":"store_sql","sql_id":1,"sql":"select 1"}]}`
	var opened []string
	for range attempts {
		w, r := httptest.NewRecorder(), httptest.NewRequest("POST", "/v2/pipeline", strings.NewReader(keep)) // faster than a connection
		r.Header.Set("Authorization", "ann")
		s.http[0].Config.Handler.ServeHTTP(w, r)
		if a := (answer{status: w.Code, body: w.Body.String()}); a.status == http.StatusOK {
			opened = append(opened, tokenOf(t, a))
		} else if a.status != http.StatusTooManyRequests || !strings.Contains(a.body, "close streams") {
			t.Fatal(a.status, a.body)
		}
	}
	if len(opened) != hrana.MaxStreams {
		t.Errorf("%d streams were opened", len(opened))
	}
	// A refused request changes nothing, and one that needs no open stream is executed.
	s.pipeline(t, 1, executeBody("create table t(a)"), "Authorization", "ann").expect(t, http.StatusOK, "")
	s.pipeline(t, 1, `{"requests":[{"type":"sequence","sql":"insert into t values(1); begin"}]}`, "Authorization", "ann").expect(t, http.StatusTooManyRequests, "")
	s.expectRows(t, 1, 0)
	opened = append(opened, tokenOf(t, s.pipeline(t, 1, keep, "Authorization", "bob")))
	for i, token := range opened {
		user := "ann"
		if i == hrana.MaxStreams {
			user = "bob"
		}
		if a := s.pipeline(t, 1, continued(token), "Authorization", user); a.status != http.StatusOK {
			t.Fatal(a.status, a.body)
		}
	}
	if n := s.sessions.Load(); n > 0 {
		t.Errorf("%d sessions are in use", n)
	}
}

// A transaction that fails as one request runs again in steps. Its rows count once.
func TestFailedTransactionCountsOnce(t *testing.T) {
	withStreamIdle(t, 1, 10*time.Second, func(t *testing.T, s *servers) {
		s.pipeline(t, 1, executeBody("create table u(a unique)"))
		s.pipeline(t, 1, `{"requests":[
			{"type":"sequence","sql":"begin; insert into u values(1); insert into u values(1); commit"},
			{"type":"execute","stmt":{"sql":"select 'changed ' || total_changes()"}}]}`).expect(t, http.StatusOK, "changed 1")
	})
}
