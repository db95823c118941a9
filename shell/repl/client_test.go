package repl

import (
	"fmt"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/rsqldtest"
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
