package httpapi_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/httpapi"
	"github.com/rsqld/rsqld/testcluster/whole"
)

// atNodeAndProxy runs a test with an application at the leader, and with one at a proxy. Both have the table t.
func atNodeAndProxy(t *testing.T, o whole.Options, test func(*whole.Cluster, *application)) {
	for name, open := range map[string]func(*whole.Cluster) *httpapi.API{"node": leaderAPI, "proxy": simulatedProxy} {
		t.Run(name, func(t *testing.T) {
			whole.Start(t, o, func(c *whole.Cluster) {
				a := &application{t: c.T, api: open(c), token: addUser(c, "shop")}
				a.must("create table t(a)")
				test(c, a)
			})
		})
	}
}

func leaderAPI(c *whole.Cluster) *httpapi.API { return nodeAPI(c, c.Leader()) }

func nodeAPI(c *whole.Cluster, n *whole.Node) *httpapi.API {
	api, err := httpapi.New(n.DB(), httpapi.Options{})
	if err != nil {
		c.Fatal(err)
	}
	c.Cleanup(func() { api.Close() })
	return api
}

// another returns a client with a stream of its own.
func (a *application) another() *application { return &application{t: a.t, api: a.api, token: a.token} }

// failBatch sends a batch that must fail with a code. If isChained, each statement depends on the one before. It
// reports whether the response calls a transaction open, which it asks in both ways.
func (a *application) failBatch(code string, isChained bool, statements []string) (isOpen bool) {
	var steps string
	for i, sql := range statements {
		condition := "null"
		if isChained && i > 0 {
			condition = fmt.Sprintf(`{"type":"ok","step":%d}`, i-1)
		}
		steps += fmt.Sprintf(`{"stmt":{"sql":%q},"condition":%s},`, sql, condition)
	}
	w := a.send("POST", "/v3/pipeline", fmt.Sprintf(`{"baton":%q,"requests":[{"type":"batch","batch":{"steps":[%s
		{"stmt":{"sql":"select 1"},"condition":{"type":"is_autocommit"}}]}},{"type":"get_autocommit"}]}`,
		a.stream, steps))
	var answer struct {
		Baton   string
		Results [2]struct {
			Response struct {
				IsAutocommit bool `json:"is_autocommit"`
				Result       struct {
					Results []any `json:"step_results"`
					Errors  []any `json:"step_errors"`
				}
			}
		}
	}
	err := json.Unmarshal(w.Body.Bytes(), &answer)
	batch, last := answer.Results[0].Response.Result, len(statements)
	if err != nil || !strings.Contains(fmt.Sprint(batch.Errors), code) {
		a.t.Fatalf("%q does not fail with %s: %s", statements, code, w.Body)
	}
	a.stream, isOpen = answer.Baton, batch.Results[last] == nil && batch.Errors[last] == nil
	if isOpen == answer.Results[1].Response.IsAutocommit {
		a.t.Errorf("%q: the condition and get_autocommit disagree: %s", statements, w.Body)
	}
	return isOpen
}

// After each kind of error, the next request begins in the state that the response has reported.
func TestReportedStateHolds(t *testing.T) {
	atNodeAndProxy(t, whole.Options{}, func(c *whole.Cluster, first *application) {
		first.must("create table u(id integer primary key, parent references u deferrable initially deferred)",
			"insert into u values(1, 1)")
		const write, stray = "insert into u(parent) values(1)", "insert into t values(1)"
		other := first.another()
		overtake := func() { other.must(write) }
		abandon := func() { time.Sleep(2 * time.Minute); other.must(write) }
		loseQuorum := func() {
			for _, n := range c.Nodes()[1:] {
				n.Kill()
			}
		}
		outage := func() { loseQuorum(); time.Sleep(time.Minute) }
		for _, test := range []struct {
			before      string
			fault       func()
			batch, code string
		}{
			{"begin;" + write, loseQuorum, "commit;" + stray, "OUTCOME_UNKNOWN"},
			{"savepoint s;" + write, loseQuorum, "release s", "OUTCOME_UNKNOWN"},
			{"select 1", loseQuorum, "begin;" + write + ";commit", "OUTCOME_UNKNOWN"},
			{"select 1", loseQuorum, write, "OUTCOME_UNKNOWN"},
			{"begin;" + write, outage, stray + ";" + stray, "NO_QUORUM"},
			{"begin;" + write, outage, "commit", "NO_QUORUM"},
			{"begin", outage, stray, "NO_QUORUM"},
			{"select 1", outage, "begin immediate", "NO_QUORUM"},
			{"select 1", outage, "begin;" + stray + ";commit", "NO_QUORUM"},
			{"begin;" + write, abandon, stray + ";" + stray, "SQLITE_BUSY"},
			{"begin;" + write, overtake, "commit", "SQLITE_BUSY"},
			{"begin concurrent;select count(*) from u;" + stray, overtake, "commit;" + stray, "SQLITE_BUSY"},
			{"begin", nil, "selec", "syntax"},
			{"begin", nil, "", "SQL_PARSE_ERROR"},
			{"begin", nil, "begin", "within a transaction"},
			{"begin", nil, "attach 'a' as a", "not supported"},
			{"begin", nil, "insert into u values(1, 1)", "SQLITE_CONSTRAINT"},
			{"begin", nil, "insert or rollback into u values(1, 1)", "SQLITE_CONSTRAINT"},
			{"begin;insert into u values(-1, -2)", nil, "commit", "SQLITE_CONSTRAINT"},
			{"select 1", nil, "begin;insert into u values(1, 1);commit", "SQLITE_CONSTRAINT"},
			{"begin transaction readonly", nil, stray, "SQLITE_READONLY"},
			{"begin", nil, "select zeroblob(2000000000)", "TOO"},
		} {
			for c.Leader() != c.Node(1) {
				c.Transfer()
			}
			a := first.another()
			if a.must(strings.Split(test.before, ";")...); test.fault != nil {
				test.fault()
			}
			isOpen := a.failBatch(test.code, strings.HasPrefix(test.batch, "begin;"), strings.Split(test.batch, ";"))
			for _, n := range c.Nodes() {
				if !n.Up() {
					n.Start()
				}
			}
			if c.Leader(); !isOpen {
				a.must("begin")
			}
			a.try(stray) // both fail in some transactions that were lost
			a.try("rollback")
			if rows, err := c.Leader().Query(driver.LevelLinearizable, "select * from t"); err != nil || len(rows) > 0 {
				c.Fatalf("after %q and %q, the table has %v: %v", test.before, test.batch, rows, err)
			}
		}
	})
}

// The client for Rust closes its stream with each COMMIT. It keeps the stream only if a lone one fails.
func TestStateAfterClosingCommit(t *testing.T) {
	atNodeAndProxy(t, whole.Options{Nodes: 1}, func(c *whole.Cluster, a *application) {
		closeWith := func(token, steps, cause string, autocommit bool) (next string) {
			body := a.send("POST", "/v3/pipeline", fmt.Sprintf(`{"baton":%q,"requests":[{"type":"batch","batch":
				{"steps":[%s]}},{"type":"get_autocommit"},{"type":"close"}]}`, token, steps)).Body.String()
			var answer struct{ Baton string }
			if json.Unmarshal([]byte(body), &answer) != nil || !strings.Contains(body, cause) ||
				!strings.Contains(body, fmt.Sprint(`"is_autocommit":`, autocommit)) {
				c.Error(body)
			}
			return answer.Baton
		}
		const commit, orphan = `{"stmt":{"sql":"commit"}}`, "insert into u values(1, 2)"
		a.must("create table u(id integer primary key, parent references u deferrable initially deferred)",
			"begin", orphan)
		failed := closeWith(a.stream, commit, "FOREIGN KEY", false)
		closeWith(failed, `{"stmt":{"sql":"insert into u values(3, 3)"}}`, "must roll back", true)
		closeWith("", `{"stmt":{"sql":"begin"}},{"stmt":{"sql":"`+orphan+`"}},`+commit, "FOREIGN KEY", true)
	})
}
