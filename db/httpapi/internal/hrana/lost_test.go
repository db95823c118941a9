package hrana_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/httpapi/internal/hrana"
)

const mustRollBack, wasLost = "must roll back", "the transaction was lost"

// requestForms contains each request of a pipeline that executes a statement.
var requestForms = map[string]string{
	"execute":  `{"type":"execute","stmt":{"sql":%q}}`,
	"batch":    `{"type":"batch","batch":{"steps":[{"stmt":{"sql":%q}}]}}`,
	"sequence": `{"type":"sequence","sql":%q}`,
}

// lifelong is a client that never opens a second stream.
type lifelong struct {
	t           *testing.T
	servers     *servers
	node        int
	form, token string
}

// send executes a statement, whose answer must contain a text. If that is empty, the statement must succeed.
func (c *lifelong) send(sql, want string, headers ...string) {
	c.t.Helper()
	path, body := "/v3/cursor", cursorOf(c.token, sql)
	if c.form != "cursor" {
		path, body = "/v3/pipeline", fmt.Sprintf(`{"baton":%q,"requests":[`+requestForms[c.form]+`]}`, c.token, sql)
	}
	a := c.servers.post(c.t, c.node, path, body, headers...)
	if !strings.Contains(a.body, want) || want == "" && strings.Contains(a.body, `"message"`) {
		c.t.Errorf("%s by %s: got %s, want %q", sql, c.form, a.body, want)
	}
	c.token = anyTokenOf(c.t, a)
}

// However a transaction is lost and ended, none of its statements commits, and its stream continues with its pragmas.
func TestLostTransaction(t *testing.T) {
	const insert, fails = "insert into t values('lost')", `"message"`
	endings := [][][2]string{
		{{"rollback", ""}},
		{{insert, mustRollBack}, {"select 1", mustRollBack}, {insert, mustRollBack}, {"rollback", ""}},
		{{"release s", mustRollBack}, {"rollback to s", mustRollBack}, {"rollback", ""}},
		{{"begin", mustRollBack}, {insert, mustRollBack}, {"begin", ""}, {"commit", ""}},
		{{insert, `"SQLITE_BUSY"`}, {"commit", wasLost}, {"commit", wasLost}},
		{{"commit", fails}, {"select 1", ""}, {"rollback", ""}},
		{{"commit", fails}},
	}
	for name, lose := range map[string]func(*servers){
		"expired":     func(*servers) { time.Sleep(2 * time.Minute) },
		"unreachable": func(s *servers) { s.http[0].Close(); time.Sleep(2 * time.Minute) },
		"killed":      func(s *servers) { s.http[0].Close(); s.cluster.Node(1).Kill() },
	} {
		t.Run(name, func(t *testing.T) {
			withStreamIdle(t, 3, time.Minute, func(t *testing.T, s *servers) {
				s.pipeline(t, 1, executeBody("create table t(a)"))
				var clients []*lifelong
				for _, form := range []string{"execute", "batch", "sequence", "cursor"} {
					for range endings {
						c := &lifelong{t: t, servers: s, node: 1, form: form}
						for _, sql := range []string{"pragma foreign_keys=off", "pragma recursive_triggers=on",
							"pragma legacy_alter_table=on", "begin concurrent", "savepoint s", insert} {
							c.send(sql, "")
						}
						clients = append(clients, c)
					}
				}
				lose(s)
				for i, c := range clients {
					for j, step := range endings[i%len(endings)] {
						c.node = 2 + j%2
						c.send(step[0], step[1])
					}
					c.send("insert into t values('later')", "")
					c.form = "execute"
					c.send("pragma foreign_keys", `"value":"0"`)
					c.send("pragma recursive_triggers", `"value":"1"`)
					c.send("pragma legacy_alter_table", `"value":"1"`)
				}
				s.expectRows(t, 2, len(clients))
			})
		})
	}
}

// ROLLBACK ends a lost transaction, but does not confirm its provisional results.
func TestLostProvisionalResults(t *testing.T) {
	withStreamIdle(t, 1, hrana.DefaultStreamIdle, func(t *testing.T, s *servers) {
		s.pipeline(t, 1, executeBody("create table t(a)"))
		c := &lifelong{t: t, servers: s, node: 1, form: "execute", token: tokenOf(t, s.pipeline(t, 1, beginBody))}
		time.Sleep(2 * hrana.DefaultStreamIdle)
		s.pipeline(t, 1, `{"baton":"`+c.token+`","requests":[{"type":"get_autocommit"}]}`).
			expect(t, http.StatusOK, `"is_autocommit":false`)
		c.send("rollback", wasLost, "X-Rsqld-Level", "session")
		c.send("pragma foreign_keys", `"value":"1"`)
	})
}

// Knex sends no ROLLBACK after a COMMIT that has failed.
func TestCommitAfterLostLeader(t *testing.T) {
	withStreamIdle(t, 3, time.Minute, func(t *testing.T, s *servers) {
		s.pipeline(t, 1, executeBody("create table t(a)"))
		leader := s.cluster.Leader()
		c := &lifelong{t: t, servers: s, node: leader.Number()%3 + 1, form: "execute"}
		c.token = tokenOf(t, s.pipeline(t, c.node, beginBody))
		leader.Kill()
		c.send("commit", `"message"`)
		c.send("select count(*) from t", `"value":"0"`)
	})
}

// The last RELEASE ends a lost transaction that SAVEPOINT has begun, and no other one does.
func TestLostSavepoint(t *testing.T) {
	const insert = "insert into t values('lost')"
	for _, isKilled := range []bool{false, true} {
		withStreamIdle(t, 3, time.Minute, func(t *testing.T, s *servers) {
			s.pipeline(t, 1, executeBody("create table t(a)"))
			if err := s.control(t.Context(), "set", "sql.transactions=concurrent"); err != nil {
				t.Fatal(err)
			}
			var clients []*lifelong
			for _, inner := range []string{"b", "a"} {
				c := &lifelong{t: t, servers: s, node: 1, form: "execute"}
				for _, sql := range []string{"savepoint a", "savepoint " + inner, insert} {
					c.send(sql, "")
				}
				c.node, clients = 2, append(clients, c)
			}
			if isKilled {
				s.http[0].Close()
				s.cluster.Node(1).Kill()
			}
			time.Sleep(2 * time.Minute)
			for i, steps := range [][][2]string{
				{{"rollback to b", mustRollBack}, {"release b", mustRollBack}, {insert, mustRollBack},
					{"rollback to A", ""}, {insert, mustRollBack}, {`release "a"`, wasLost}},
				{{"rollback to a", mustRollBack}, {"release a", mustRollBack}, {insert, mustRollBack}, {"rollback", ""}},
			} {
				for _, step := range steps {
					clients[i].send(step[0], step[1])
				}
				clients[i].send("insert into t values('later')", "")
			}
			s.expectRows(t, 2, len(clients))
		})
	}
}
