package hrana_test

import (
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/driver"
)

// atomicBody returns the body of a pipeline with statements in one transaction, as batch() of clients sends it.
func atomicBody(statements ...string) string {
	steps := []string{`{"stmt":{"sql":"BEGIN IMMEDIATE"}}`}
	for _, sql := range append(statements, "COMMIT") {
		steps = append(steps, fmt.Sprintf(`{"condition":{"type":"ok","step":%d},"stmt":{"sql":%q}}`, len(steps)-1, sql))
	}
	rollback := fmt.Sprintf(`{"condition":{"type":"not","cond":{"type":"ok","step":%d}},"stmt":{"sql":"ROLLBACK"}}`, len(steps)-1)
	return `{"requests":[{"type":"batch","batch":{"steps":[` + strings.Join(append(steps, rollback), ",") + `]}},{"type":"close"}]}`
}

// TestBatchIsOneEntry proves that a transaction in one batch is one log entry.
func TestBatchIsOneEntry(t *testing.T) {
	s := start(t, 1)
	before, err := strconv.Atoi(s.pipeline(t, 1, executeBody("create table t(a)")).header.Get("X-Rsqld-Index"))
	if err != nil {
		t.Fatal(err)
	}
	a := s.pipeline(t, 1, atomicBody("insert into t values(1)", "insert into t values(2) returning a", "select count(*) from t"))
	if strings.Contains(a.body, `"error"`) || !strings.Contains(a.body, `"rows":[[{"type":"integer","value":"2"}]]`) {
		t.Fatal(a.body)
	}
	if index := a.header.Get("X-Rsqld-Index"); index != fmt.Sprint(before+1) {
		t.Errorf("the log was at %d, and after the batch at %s", before, index)
	}
}

// TestUndoneTransaction proves that a statement after a failed transaction is not executed outside of it.
func TestUndoneTransaction(t *testing.T) {
	s := start(t, 1)
	s.pipeline(t, 1, executeBody("create table t(a)"))
	body := strings.Replace(atomicBody("insert into missing values(1)"), `{"condition":{"type":"not"`, `{"stmt":{"sql":"insert into t values(1)"}},{"condition":{"type":"not"`, 1)
	s.pipeline(t, 1, body, "Idempotency-Key", "k").expect(t, http.StatusOK, "must roll back")
	s.pipeline(t, 1, executeBody("select 'rows', count(*) from t")).expect(t, http.StatusOK, `"value":"0"`)
}

// TestLargeRows proves that a batch delivers rows of some megabytes, and that a client does not take a committed batch for rolled
// back if the response has no room for its rows.
func TestLargeRows(t *testing.T) {
	s := start(t, 1)
	s.pipeline(t, 1, executeBody("create table t(a)"))
	const large = "hex(zeroblob(1000000))"
	for i, statements := range [][]string{{"insert into t values(1)", "select " + large, "select 'last'"}, {"insert into t values(2) returning " + large, "select 'last'"}} {
		if a := s.pipeline(t, 1, atomicBody(statements...)); len(a.body) < 2_000_000 || strings.Contains(a.body, `"code"`) {
			t.Errorf("%q: %.500s", statements, a.body)
		}
		a := s.pipeline(t, 1, atomicBody(statements...), roomHeader, "100000")
		a.expect(t, http.StatusOK, `"code":"RESPONSE_TOO_LARGE"`)
		a.expect(t, http.StatusOK, `"value":"last"`)
		a.expect(t, http.StatusOK, `},null],"step_errors":[null,`) // COMMIT has a result, and ROLLBACK has none
		s.expectRows(t, 1, 2*(i+1))
	}
	s.post(t, 1, "/v1/execute", `{"stmt":{"sql":"insert into t values(3) returning `+large+`"}}`, roomHeader, "100000").
		expect(t, http.StatusInternalServerError, "RESPONSE_TOO_LARGE")
}

// stable returns the body of a response without the values that differ between two attempts.
func stable(a answer) string {
	return indexField.ReplaceAllString(durationField.ReplaceAllString(a.body, ""), "")
}

// TestKeyAndSavepoints proves that a transaction which a savepoint begins is executed once under a key, or is refused.
func TestKeyAndSavepoints(t *testing.T) {
	s := start(t, 1)
	s.pipeline(t, 1, executeBody("create table t(a)"))
	const insert, refused = "insert into t values(1)", "must be one batch"
	for i, test := range []struct {
		path, body, want string
		rows             int
	}{
		{"/v3/pipeline", `{"requests":[{"type":"sequence","sql":"savepoint s; ` + insert + `; release S"},{"type":"close"}]}`, `[{"type":"ok"`, 1},
		{"/v3/pipeline", `{"requests":[{"type":"sequence","sql":"savepoint s; ` + insert + `; commit"},{"type":"close"}]}`, `[{"type":"ok"`, 1},
		{"/v3/pipeline", executeBody("savepoint s", insert, "release s"), refused, 0},
		{"/v3/pipeline", executeBody("savepoint s", insert, "end"), refused, 0},
		{"/v3/pipeline", executeBody("savepoint s", "savepoint s", insert, "release s", "release savepoint [s]"), refused, 0},
		{"/v3/pipeline", executeBody("savepoint s", "savepoint u", "savepoint s", "rollback to u", insert, "release s"), refused, 0},
		{"/v3/pipeline", executeBody("begin", "rollback", "savepoint s", insert, "release s"), refused, 0},
		{"/v3/cursor", cursorOf("", "savepoint s", insert, "release s", "rollback"), refused, 0},
	} {
		s.pipeline(t, 1, executeBody("delete from t"))
		for range 2 {
			s.post(t, 1, test.path, test.body, "Idempotency-Key", fmt.Sprint(i)).expect(t, http.StatusOK, test.want)
		}
		s.expectRows(t, 1, test.rows)
	}
}

// TestKey proves that requests with the same Idempotency-Key write once, whichever node receives them, and that the
// response is the same.
func TestKey(t *testing.T) {
	withServers(t, 3, func(t *testing.T, s *servers) {
		s.pipeline(t, 1, executeBody("create table t(a)"))
		for name, body := range map[string]string{
			"executions": executeBody("insert into t values(1) returning a", "create table u(a)", "insert into u values(1)", "insert into missing values(1)"),
			"batch":      atomicBody("insert into t values(2)", "create table v(a)", "insert into v values(3) returning a"),
			"failure":    atomicBody("insert into t values(2)", "insert into missing values(1)"),
			"sequence":   `{"requests":[{"type":"sequence","sql":"insert into t values(3); begin; insert into t values(4); create table w(a); commit"},{"type":"close"}]}`,
		} {
			first := s.pipeline(t, 1, body, "Idempotency-Key", name)
			for i := 1; i <= 3; i++ {
				again := s.pipeline(t, i, body, "Idempotency-Key", name)
				if got, want := stable(again), stable(first); got != want {
					t.Errorf("%s: node %d answers\n%s\nthe first response was\n%s", name, i, got, want)
				}
			}
		}
		s.pipeline(t, 2, executeBody("select group_concat(a order by a) from t"), "X-Rsqld-Level", "strong").expect(t, http.StatusOK, `"value":"1,2,3,4"`)
		s.pipeline(t, 1, executeBody("create table missing(a)"))
		// A request that could succeed now.
		s.pipeline(t, 2, atomicBody("insert into t values(2)", "insert into missing values(1)"), "Idempotency-Key", "failure").expect(t, http.StatusOK, "an earlier request with this idempotency key has failed")
		// Another request with a used key.
		s.pipeline(t, 2, executeBody("insert into t values(9)"), "Idempotency-Key", "executions").expect(t, http.StatusOK, "the idempotency key was used for another request")
		// A transaction in several requests of a pipeline.
		s.pipeline(t, 2, executeBody("begin", "insert into t values(9)", "commit"), "Idempotency-Key", "transaction").expect(t, http.StatusOK, "must be one batch")
		// A long key.
		s.pipeline(t, 2, executeBody("insert into t values(9)"), "Idempotency-Key", strings.Repeat("x", driver.MaxKey)).expect(t, http.StatusBadRequest, "")
	})
}
