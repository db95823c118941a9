package repl

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/sqltext"
)

// existing is the content of a cluster before a migration.
const existing = `CREATE TABLE old(id INTEGER PRIMARY KEY AUTOINCREMENT, label); INSERT INTO old VALUES(1, 'a'), (2, 'b');
	CREATE TABLE child(old REFERENCES old ON DELETE CASCADE); INSERT INTO child VALUES(1);
	CREATE INDEX by_label ON old(label); CREATE VIEW labels AS SELECT label FROM old;
	CREATE TRIGGER noted AFTER INSERT ON old BEGIN INSERT INTO child VALUES(new.id); END; PRAGMA user_version=5;`

func existingCluster(t *testing.T) *plainCluster {
	t.Helper()
	c := newCluster(t)
	if err := c.conn.Exec(existing); err != nil {
		t.Fatal(err)
	}
	return c
}

// TestMigration proves that a script that begins like a dump has the effect that it has in plain SQLite, whatever it
// does with the content of the cluster, and whether or not a new table precedes that.
func TestMigration(t *testing.T) {
	if testing.Short() {
		t.Skip("too long for -short")
	}
	for _, statements := range []string{
		"CREATE TABLE new(id INTEGER PRIMARY KEY, label NOT NULL); INSERT INTO new SELECT * FROM old; DROP VIEW labels; DROP TABLE old; ALTER TABLE new RENAME TO old;",
		"DROP TABLE IF EXISTS child;", `DROP INDEX IF EXISTS "BY_LABEL";`, "DROP VIEW IF EXISTS [labels];", "DROP TRIGGER IF EXISTS noted;",
		"DROP TABLE IF EXISTS main.child;", "DROP TABLE IF EXISTS child; CREATE TABLE child(other);",
		"CREATE TABLE IF NOT EXISTS old(other);", "CREATE TABLE IF NOT EXISTS old(other); INSERT INTO old(label) VALUES('c');",
		"CREATE TABLE IF NOT EXISTS old(id, label); INSERT INTO old VALUES(NULL, 'c');",
		"CREATE TABLE n(a); CREATE INDEX IF NOT EXISTS by_label ON n(a);", "CREATE VIEW IF NOT EXISTS labels AS SELECT 1;",
		"CREATE UNIQUE INDEX i ON old(label);", "CREATE TRIGGER g AFTER UPDATE OF label ON main.old BEGIN SELECT 1; END;",
		"CREATE TABLE n(a); CREATE TRIGGER g AFTER INSERT ON n BEGIN DELETE FROM child; END; INSERT INTO n VALUES(1);",
		"CREATE TABLE n AS SELECT name FROM sqlite_schema;", "CREATE TABLE n(a); INSERT INTO n VALUES((SELECT count(*) FROM sqlite_schema));",
		"CREATE TABLE n(a); INSERT INTO n SELECT name FROM pragma_table_info('old');", "CREATE TABLE n(a); INSERT INTO n VALUES(total_changes());",
		"INSERT INTO old VALUES(7, 'c');", "INSERT OR REPLACE INTO old VALUES(1, 'c');", "UPDATE old SET label = 'x';", "DELETE FROM old;",
		"ALTER TABLE old ADD COLUMN more;", "PRAGMA user_version=0;", "PRAGMA user_version=6;", "ANALYZE old;",
		"DELETE FROM sqlite_sequence WHERE name = 'old';",
		"CREATE TABLE n(a INTEGER PRIMARY KEY AUTOINCREMENT); DELETE FROM sqlite_sequence WHERE name = 'old'; INSERT INTO sqlite_sequence VALUES('old', 90);",
		"DELETE FROM sqlite_sequence;", "SAVEPOINT s; DROP TABLE IF EXISTS child; RELEASE s;",
		"CREATE VIRTUAL TABLE f USING fts5(label, content='old'); INSERT INTO f(f) VALUES('rebuild');",
		"CREATE VIRTUAL TABLE f USING fts5(label, content='');",
		"DROP TABLE IF EXISTS child; ROLLBACK; BEGIN;", "",
	} {
		for _, before := range []string{"", "CREATE TABLE first(a);\nINSERT INTO first VALUES('x');\n"} {
			script := frame(before+statements) + "PRAGMA foreign_keys=ON;\n"
			c, plain := existingCluster(t), existingCluster(t)
			if err := plain.conn.Exec(script); err != nil {
				t.Fatalf("%s: %v", script, err)
			}
			if told, err := c.load(script, Options{}); err != nil {
				t.Errorf("%s: %v, %s", script, err, told)
			} else if got, want := dumped(t, c.conn), dumped(t, plain.conn); got != want {
				t.Errorf("%s results in\n%s\nwant\n%s", script, got, want)
			}
		}
	}
}

// TestMigrationOrder proves that commands and queries run at their place in a script that begins like a dump.
func TestMigrationOrder(t *testing.T) {
	inner := writeFile(t, t.TempDir(), "inner.sql", "INSERT INTO n VALUES(2);\n")
	deletion := writeFile(t, t.TempDir(), "deletion.sql", "DELETE FROM old;\n")
	for script, want := range map[string]string{
		frame("CREATE TABLE n(a);\nINSERT INTO n VALUES(1);\n.read '" + inner + "'\nSELECT group_concat(a) FROM n;"): "1,2\n",
		"PRAGMA foreign_keys=OFF;\n.read '" + deletion + "'\nSELECT count(*) FROM child;":                            "1\n",
		frame("CREATE TABLE n(a);\nSELECT count(*) FROM old;"):                                                       "2\n",
	} {
		if told, err := existingCluster(t).load(script, Options{Mode: "list"}); err != nil || told != want {
			t.Errorf("%s: %v, prints %q, want %q", script, err, told, want)
		}
	}
}

// TestExportOfTool proves that a dump with DROP … IF EXISTS is loaded as a dump if the cluster has nothing to drop.
func TestExportOfTool(t *testing.T) {
	script := "PRAGMA foreign_keys = off;\nBEGIN TRANSACTION;\nDROP TABLE IF EXISTS n;\nCREATE TABLE IF NOT EXISTS n (label);\n" +
		"INSERT INTO n (label) VALUES ('a'), (CAST(X'62' AS TEXT));\nCOMMIT TRANSACTION;\n"
	if told, err := existingCluster(t).load(script, Options{}); err != nil || !strings.Contains(told, "loaded 2 rows into 1 table") {
		t.Errorf("%v, %s", err, told)
	}
}

// TestMigrationTooLarge proves that a script whose statements were not all kept is refused, but that a dump is not.
func TestMigrationTooLarge(t *testing.T) {
	defer func(limit int) { maxSpool = limit }(maxSpool)
	maxSpool = 100
	rows := "CREATE TABLE n(a);\n" + strings.Repeat("INSERT INTO n VALUES(1);\n", 10)
	c := existingCluster(t)
	told, err := c.load(frame(rows+"DELETE FROM old;"), Options{KeepGoing: true})
	if err == nil || c.requests > 0 || !strings.Contains(told, "too large for one transaction") || !strings.Contains(told, "d.sql:14") {
		t.Errorf("%v, %d requests, %s", err, c.requests, told)
	}
	if told, err := c.load(frame(rows), Options{}); err != nil || !strings.Contains(told, "loaded 10 rows") {
		t.Errorf("%v, %s", err, told)
	}
}

// Transaction implements Client.
func (c *plainCluster) Transaction() driver.TxState {
	if c.conn.Autocommit() {
		return driver.TxNone
	}
	return driver.TxOpen
}

// TestEndInput proves that input that ends inside a transaction fails and reports the rollback, and that a transaction
// may span several scripts.
func TestEndInput(t *testing.T) {
	const ends, after = "the script ends inside a transaction, which was rolled back", "the open transaction was rolled back"
	for _, test := range []struct {
		scripts []string
		code    int
		says    string
	}{
		{[]string{"BEGIN; DELETE FROM old;"}, ExitFailed, ends},
		{[]string{"SAVEPOINT s; DELETE FROM old"}, ExitFailed, ends},
		{[]string{"BEGIN; DELETE FROM old;\n.quit\nCOMMIT;"}, ExitFailed, ends},
		{[]string{"BEGIN; DELETE FROM old;\n.exit 3"}, 3, after},
		{[]string{"PRAGMA foreign_keys=OFF; BEGIN; CREATE TABLE n(a); DROP TABLE IF EXISTS child;"}, ExitFailed, ends},
		{[]string{frame("CREATE TABLE n(a);\nDROP TABLE child;\nINSERT INTO old VALUES(1, 'twice');")}, ExitFailed, after},
		{[]string{"PRAGMA foreign_keys=OFF; BEGIN", "DELETE FROM old", "ROLLBACK"}, ExitOK, ""},
	} {
		c := existingCluster(t)
		before := dumped(t, c.conn)
		var says strings.Builder
		shell := newShell(t, Options{Client: c, Stdout: io.Discard, Stderr: &says})
		var err error
		for _, script := range test.scripts {
			err = errors.Join(err, shell.Script(t.Context(), "", strings.NewReader(script)))
		}
		code := ExitOK
		if err = shell.EndInput(t.Context(), err); err != nil {
			code = exitCode(err)
		}
		if code != test.code || !strings.Contains(says.String(), test.says) || test.says == "" && says.Len() > 0 {
			t.Errorf("%q: exit code %d, says %q", test.scripts, code, says.String())
		}
		if !c.conn.Autocommit() || dumped(t, c.conn) != before {
			t.Errorf("%q: the transaction was not rolled back", test.scripts)
		}
	}
}

// TestUnknownOutcome proves that a load and an import do not claim that rows are missing whose outcome is unknown.
func TestUnknownOutcome(t *testing.T) {
	inParts(t)
	csv := writeFile(t, t.TempDir(), "n.csv", "a\n1\n2\n")
	for _, test := range []struct{ script, lost, says string }{
		{frame("CREATE TABLE n(a);"), "CREATE", "at least 0 rows of d.sql were loaded"},
		{fmt.Sprintf(".import '%s' n", csv), "INSERT", "up to line 3, may have been loaded too: if so, " +
			"continue with --skip 3, otherwise with --skip 1\n  missing rows can still arrive later"},
	} {
		c := newCluster(t)
		c.refuse = func(r driver.Request) error {
			if strings.HasPrefix(r.SQL, test.lost) {
				return &driver.Error{Class: driver.ClassOutcomeUnknown, Message: "outcome unknown", Offset: -1}
			}
			return nil
		}
		if told, err := c.load(test.script, Options{}); err == nil || !strings.Contains(told, test.says) {
			t.Errorf("%s: %v, says %q", test.script, err, told)
		}
	}
}

// TestOutputFailsAfterWrite proves that the shell says that a write was executed if only its output fails.
func TestOutputFailsAfterWrite(t *testing.T) {
	closed, output := io.Pipe()
	closed.Close()
	var says strings.Builder
	shell := newShell(t, Options{Client: existingCluster(t), Stdout: output, Stderr: &says})
	err := shell.Script(t.Context(), "", strings.NewReader("DELETE FROM old RETURNING id"))
	if err == nil || !strings.Contains(says.String(), "the statement was executed") {
		t.Errorf("%v, says %q", err, says.String())
	}
}

// FuzzDumpForm proves that the recognition ends for any text, and accepts no INSERT that contains a query.
func FuzzDumpForm(f *testing.F) {
	for _, text := range []string{"INSERT INTO t(a) VALUES((SELECT 1))", "INSERT INTO t(", "CREATE TRIGGER g", "CREATE VIRTUAL TABLE f USING fts5(content=",
		"DELETE FROM sqlite_sequence WHERE name=", "PRAGMA user_version=-", "DROP TABLE IF EXISTS '"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		parseDumpForm(text)
		if query := "INSERT INTO t VALUES((SELECT " + text + "))"; parseDumpForm(query).verb != notDumped {
			t.Errorf("%q counts as a statement of a dump", query)
		}
	})
}

// A migration takes the lock, unless its user only reads. If it cannot, none of its statements is sent, even with KeepGoing.
func TestMigrationTakesLock(t *testing.T) {
	open, none := driver.TxOpen, driver.TxNone
	for class, want := range map[driver.Class]string{
		"":                 "PRAGMA|BEGIN EXCLUSIVE|UPDATE|COMMIT",
		driver.ClassDenied: "PRAGMA|BEGIN EXCLUSIVE|BEGIN|UPDATE|COMMIT",
		driver.ClassBusy:   "PRAGMA|BEGIN EXCLUSIVE",
	} {
		f := newFake()
		f.prefix[""], f.answers["BEGIN"], f.answers["COMMIT"] = &answer{}, &answer{transaction: &open}, &answer{transaction: &none}
		if f.answers["BEGIN EXCLUSIVE"] = f.answers["BEGIN"]; class != "" {
			f.answers["BEGIN EXCLUSIVE"] = &answer{err: &driver.Error{Class: class, Message: "refused"}}
		}
		var sent []string
		f.onExecute = func(_ context.Context, r driver.Request) error {
			if !strings.HasPrefix(r.SQL, "BEGIN") {
				r.SQL = sqltext.First(r.SQL).Text
			}
			sent = append(sent, r.SQL)
			return nil
		}
		shell := newShell(t, Options{Client: f, Stdout: io.Discard, Stderr: io.Discard, KeepGoing: true})
		for _, begin := range []string{"BEGIN", "BEGIN IMMEDIATE"} {
			sent = nil
			script := "PRAGMA foreign_keys=OFF;\n" + begin + ";\nUPDATE old SET label = 1;\nCOMMIT;\n"
			err := shell.Script(t.Context(), "", strings.NewReader(script))
			if got := strings.Join(sent, "|"); got != want || (err != nil) != (class == driver.ClassBusy) {
				t.Errorf("%s: after %q it sends %s, %v; want %s", begin, class, got, err, want)
			}
		}
	}
}
