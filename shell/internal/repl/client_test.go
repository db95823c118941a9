package repl

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/rsqldtest"
	"github.com/rsqld/rsqld/db/sqltext"
)

// TestImportOnNode proves with a real node that after an invalid row the table contains the rows that the import
// reports, each once, also if SQLite keeps the first rows of a failed INSERT.
func TestImportOnNode(t *testing.T) {
	path := writeFile(t, t.TempDir(), "n.csv", "1\n2\nx\n4\n")
	conn, err := rsqldtest.New(t).Conn(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	const table = "CREATE TABLE t(n INTEGER);"
	trigger := func(action string) string {
		return "CREATE TRIGGER g BEFORE INSERT ON t WHEN new.n = 'x' BEGIN SELECT raise(" + action + ", 'no'); END;"
	}
	for _, test := range []struct{ before, after, says, rows string }{
		{"CREATE TABLE t(n INTEGER) STRICT;", "", "imported 2 rows", "1,2"},
		{"CREATE TABLE t(n INTEGER) STRICT; BEGIN;", "COMMIT;", "imported 2 rows", "1,2"},
		{table + trigger("FAIL"), "", "imported 2 rows", "1,2"},
		{table + trigger("FAIL") + "BEGIN;", "COMMIT;", "imported 2 rows", "1,2"},
		{table + trigger("ROLLBACK") + "BEGIN;", "ROLLBACK;", "was loaded: the transaction was rolled back", ""},
	} {
		var out, says strings.Builder
		err := conn.Raw(func(session any) error {
			shell := newShell(t, Options{Client: Session{session.(*driver.Conn)}, Stdout: &out, Stderr: &says, Mode: "list", KeepGoing: true})
			script := fmt.Sprintf("%s\n.import '%s' t\n%s SELECT group_concat(n) FROM t; DROP TABLE t;", test.before, path, test.after)
			return shell.Script(t.Context(), "", strings.NewReader(script))
		})
		if err != nil || out.String() != test.rows+"\n" || !strings.Contains(says.String(), test.says) {
			t.Errorf("%s: %v, rows %q, says %q", test.before, err, out.String(), says.String())
		}
	}
}

// meddling is a Client before whose COMMIT another session writes.
type meddling struct {
	Session
	write func()
}

func (m meddling) Execute(ctx context.Context, request driver.Request) (Results, error) {
	if sqltext.ParseControl(request.SQL) == sqltext.Commit {
		m.write()
	}
	return m.Session.Execute(ctx, request)
}

// TestConflictOnNode proves that a script stops at the conflict of a concurrent transaction, and says what to do.
func TestConflictOnNode(t *testing.T) {
	pool := rsqldtest.New(t)
	conn, err := pool.Conn(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	write := func() {
		if _, err := pool.Exec("INSERT INTO t VALUES(7)"); err != nil {
			t.Error(err)
		}
	}
	var out, says strings.Builder
	err = conn.Raw(func(session any) error {
		shell := newShell(t, Options{Client: meddling{Session{session.(*driver.Conn)}, write}, Stdout: &out, Stderr: &says, Mode: "list"})
		return shell.Script(t.Context(), "", strings.NewReader("CREATE TABLE t(n); BEGIN CONCURRENT; SELECT count(*) FROM t; INSERT INTO t VALUES(1); COMMIT; SELECT 2;"))
	})
	if err == nil || out.String() != "0\n" || !strings.Contains(says.String(), "run it again from BEGIN") {
		t.Errorf("%v, rows %q, says %q", err, out.String(), says.String())
	}
}

func TestRoleOfNode(t *testing.T) {
	client := newFake()
	shell := newShell(t, Options{Client: client})
	shell.Members = func() []driver.Member { return []driver.Member{{ID: 1}, {ID: 2}, {ID: 3, Learner: true}} }
	for want, at := range map[string]place{
		"node 1 (leader)": {id: 1, leads: true}, "node 2 (follower)": {id: 2}, "node 3 (learner)": {id: 3},
	} {
		client.place = at
		if got := shell.nodeOf(client); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
