package session

import (
	"strings"
	"testing"

	"github.com/rsqld/rsqld/transport/identity"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// executionOf returns the execution of a request, to which it adds a statement for each text.
func executionOf(s *Session, x *sqlpb.Execute, texts ...string) *execution {
	for _, text := range texts {
		x.Statements = append(x.Statements, &sqlpb.Statement{Sql: text})
	}
	return &execution{server: s.server, session: s, request: x, level: x.Level}
}

func TestCheckRequest(t *testing.T) {
	s := offlineSession(t, identity.RoleRead)
	for _, test := range []struct {
		name       string
		request    *sqlpb.Execute
		statements int
		class      sqlpb.Class
		says       string
	}{
		{"no statement", &sqlpb.Execute{}, 0, protocol, "needs a statement"},
		{"most statements", &sqlpb.Execute{}, 3, 0, ""},
		{"too many", &sqlpb.Execute{}, 4, sqlpb.Class_CLASS_TOO_LARGE, "4 statements and may hold 3 (limit max_statements)"},
		{"longest key", &sqlpb.Execute{Key: strings.Repeat("k", 512)}, 1, 0, ""},
		{"long key", &sqlpb.Execute{Key: strings.Repeat("k", 513)}, 1, protocol, "513 bytes"},
		{"unknown level", &sqlpb.Execute{Level: 77}, 1, protocol, "level 77"},
	} {
		failed := executionOf(s, test.request, make([]string, test.statements)...).check()
		expectError(t, test.name, failed, test.class, test.says)
	}
}

// The format is "Packed values" in docs/contributing/protocol.md. The error names the statement.
func TestCheckArguments(t *testing.T) {
	s := offlineSession(t, identity.RoleRead)
	for says, statement := range map[string]*sqlpb.Statement{
		"value 2 is incomplete text or an incomplete blob": {Args: []byte{0, 4, 200}},
		"value 1 is of the unknown class 9":                {Args: []byte{9}},
		"2 names for 1 values":                             {Args: []byte{0}, Names: []string{"a", "b"}},
		"name 1 is empty":                                  {Args: []byte{0}, Names: []string{""}},
	} {
		statement.Sql = "select ?"
		failed := executionOf(s, &sqlpb.Execute{Statements: []*sqlpb.Statement{{Sql: "select 1"}, statement}}).check()
		expectError(t, says, failed, protocol, says)
		if failed != nil && (failed.Statement != 1 || failed.SQL != "select ?") {
			t.Errorf("%s: the error is about statement %d, %q", says, failed.Statement, failed.SQL)
		}
	}
}

// The statements decide whether a request needs the leader, the data of a node, or neither.
func TestClassify(t *testing.T) {
	s := offlineSession(t, identity.RoleWrite)
	for text, want := range map[string]string{
		"select 1":                           "read",
		"explain create table t(a)":          "read",
		"pragma user_version":                "read",
		"pragma foreign_keys=off; select 1":  "read",
		"pragma foreign_keys=off":            "session",
		"-- create table t(a)":               "session",
		"create table t(a)":                  "one write",
		"drop table if exists absent; ":      "one write",
		"pragma user_version = 3":            "one write",
		"analyze":                            "one write",
		"select 1; create table t(a)":        "script",
		"create table t(a); select a from t": "script",
		"select a from t; create table t(a)": "error",
	} {
		e := executionOf(s, &sqlpb.Execute{}, text)
		var got string
		switch write, failed := e.classify(t.Context()); {
		case failed != nil:
			got = "error"
		case write && e.single:
			got = "one write"
		case write:
			got = "script"
		case e.reads:
			got = "read"
		default:
			got = "session"
		}
		if got != want {
			t.Errorf("%s: got %s, want %s", text, got, want)
		}
	}
}

func TestMayWrite(t *testing.T) {
	reader, writer := offlineSession(t, identity.RoleRead), offlineSession(t, identity.RoleWrite)
	expectError(t, "a writer", executionOf(writer, &sqlpb.Execute{}).mayWrite(), 0, "")
	expectError(t, "a reader", executionOf(reader, &sqlpb.Execute{}).mayWrite(), denied, "role read of ann may not write")
	expectError(t, "read_only", executionOf(writer, &sqlpb.Execute{ReadOnly: true}).mayWrite(), denied, "read-only")
}

// The leader may know a table that this node lacks. A read at level local depends only on this node.
func TestMayPrepareAtLeader(t *testing.T) {
	s := offlineSession(t, identity.RoleWrite)
	const local = sqlpb.Level_LEVEL_LOCAL
	for _, test := range []struct {
		request *sqlpb.Execute
		want    bool
	}{
		{&sqlpb.Execute{Level: sqlpb.Level_LEVEL_SESSION}, true},
		{&sqlpb.Execute{Level: sqlpb.Level_LEVEL_LINEARIZABLE, ReadOnly: true}, true},
		{&sqlpb.Execute{Level: local, Seq: 1}, true},
		{&sqlpb.Execute{Level: local}, false},
		{&sqlpb.Execute{Level: local, Seq: 1, ReadOnly: true}, false},
	} {
		e := executionOf(s, test.request, "select * from late")
		if _, failed := e.classify(t.Context()); failed == nil || e.mayPrepareAtLeader(failed) != test.want {
			t.Errorf("%v: %v, want %t", test.request, failed, test.want)
		}
	}
}

// A write whose outcome is unknown may be sent again only if a second execution is recognized as a whole.
func TestRepeatable(t *testing.T) {
	for name, test := range map[string]struct {
		execution *execution
		want      bool
	}{
		"one statement":         {&execution{request: &sqlpb.Execute{Seq: 1}, single: true}, true},
		"atomic":                {&execution{request: &sqlpb.Execute{Seq: 1, Atomic: true}}, true},
		"a script":              {&execution{request: &sqlpb.Execute{Seq: 1}}, false},
		"no number":             {&execution{request: &sqlpb.Execute{}, single: true}, false},
		"partly answered":       {&execution{request: &sqlpb.Execute{Seq: 1, Atomic: true}, done: 1}, false},
		"partly relayed answer": {&execution{request: &sqlpb.Execute{Seq: 1}, single: true, forwarded: true}, false},
	} {
		if got := test.execution.repeatable(); got != test.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}
