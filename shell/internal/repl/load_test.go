package repl

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/dump"
	"github.com/rsqld/rsqld/db/sqlite"
)

// plainCluster is a cluster with one database. Like a node it enables foreign keys and protects shadow tables.
type plainCluster struct {
	fakeClient
	t    *testing.T
	conn *sqlite.Conn
	// largest is the size of the largest request in bytes, requests is the number of requests.
	largest, requests int
	// refuse returns an error for requests that must not be executed. It may be nil.
	refuse func(driver.Request) error
}

func newCluster(t *testing.T) *plainCluster {
	t.Helper()
	conn, err := sqlite.Open(filepath.Join(t.TempDir(), "cluster.sqlite"), sqlite.Options{Create: true,
		Configs: []sqlite.ConfigValue{{Config: sqlite.ConfigDefensive, On: true}},
		Pragmas: []sqlite.Pragma{{Name: "foreign_keys", Value: "on"}}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := conn.Close(); err != nil {
			t.Error(err)
		}
	})
	return &plainCluster{t: t, conn: conn, fakeClient: fakeClient{place: place{id: 1, name: "n1"}}}
}

// Execute implements Client. It executes an atomic request in a transaction.
func (c *plainCluster) Execute(_ context.Context, request driver.Request) (Results, error) {
	c.requests++
	for _, statement := range request.Statements {
		request.SQL += statement.SQL + ";\n"
		request.Args = append(request.Args, statement.Args...)
	}
	size := len(request.SQL)
	for _, arg := range request.Args {
		switch v := arg.(type) {
		case string:
			size += len(v)
		case []byte:
			size += len(v)
		}
		size += 8
	}
	c.largest = max(c.largest, size)
	if c.refuse != nil {
		if err := c.refuse(request); err != nil {
			return nil, err
		}
	}
	rows, err := c.run(request)
	if failed, ok := errors.AsType[*sqlite.Error](err); ok {
		err = &driver.Error{Class: driver.ClassSQL, Code: failed.Code, ExtendedCode: failed.Extended,
			Message: failed.Message, Offset: failed.Offset}
	}
	if err != nil {
		return nil, err
	}
	changed := c.conn.Counters().Changes
	return &fakeResults{answer: &answer{rows: rows, columns: []driver.Column{{}}, changed: changed}, at: -1}, nil
}

func (c *plainCluster) run(request driver.Request) (rows [][]any, err error) {
	if request.Atomic {
		if err := c.conn.Exec("BEGIN"); err != nil {
			return nil, err
		}
		defer func() {
			if err == nil {
				err = c.conn.Exec("COMMIT")
			}
			if !c.conn.Autocommit() {
				err = errors.Join(err, c.conn.Exec("ROLLBACK"))
			}
		}()
	}
	args := request.Args
	for text := request.SQL; text != ""; {
		stmt, rest, err := c.conn.Prepare(text)
		if err != nil || stmt == nil {
			return rows, err
		}
		more, n, err := c.step(stmt, args)
		rows = append(rows, more...)
		if err != nil {
			return nil, err
		}
		args, text = args[n:], rest
	}
	return rows, nil
}

func (c *plainCluster) step(stmt *sqlite.Stmt, args []any) (rows [][]any, used int, err error) {
	defer stmt.Release()
	used = stmt.ParamCount()
	for i := range used {
		switch v := args[i].(type) {
		case int64:
			err = stmt.BindInt64(i+1, v)
		case float64:
			err = stmt.BindFloat64(i+1, v)
		case string:
			err = stmt.BindText(i+1, v)
		case []byte:
			err = stmt.BindBlob(i+1, v)
		}
		if err != nil {
			return nil, used, err
		}
	}
	for {
		more, err := stmt.Step()
		if err != nil || !more {
			return rows, used, err
		}
		row, _ := appendValues(nil, stmt, stmt.ColumnCount())
		rows = append(rows, row)
	}
}

// load runs a script from a file in a shell and returns the output.
func (c *plainCluster) load(script string, options Options) (told string, err error) {
	c.t.Helper()
	path := writeFile(c.t, c.t.TempDir(), "d.sql", script)
	var out, says bytes.Buffer
	options.Client, options.Stdout, options.Stderr = c, &out, &says
	shell := newShell(c.t, options)
	file, err := os.Open(path)
	if err != nil {
		c.t.Fatal(err)
	}
	defer file.Close()
	err = shell.Script(c.t.Context(), "d.sql", file)
	if closed := shell.Close(); closed != nil {
		c.t.Error(closed)
	}
	return says.String() + out.String(), err
}

// dumped returns the content of a database as SQL text.
func dumped(t *testing.T, conn *sqlite.Conn) string {
	t.Helper()
	var b bytes.Buffer
	if err := dump.Write(t.Context(), conn, &b, dump.Options{}); err != nil {
		t.Fatal(err)
	}
	return b.String()
}

// staged executes a script with SQLite and returns the content of the database as SQL text.
func staged(t *testing.T, script string) string {
	t.Helper()
	conn, err := sqlite.Open(filepath.Join(t.TempDir(), "plain.sqlite"), sqlite.Options{Create: true})
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if err := conn.Exec(script + ";PRAGMA writable_schema=RESET"); err != nil {
		t.Fatal(err)
	}
	return dumped(t, conn)
}

// inParts makes every dump too large for one request.
func inParts(t *testing.T) {
	before := maxWhole
	t.Cleanup(func() { maxWhole = before })
	maxWhole = 0
}

// frame returns a dump that contains statements.
func frame(statements string) string {
	return "PRAGMA foreign_keys=OFF;\nBEGIN TRANSACTION;\n" + statements + "\nCOMMIT;\n"
}

// TestLoad proves that a dump of sqlite3 loads completely into a cluster with foreign keys on, although it contains
// tables before the tables that they reference, shadow tables and counters. A dump of rsqld does too.
func TestLoad(t *testing.T) {
	script, err := os.ReadFile("../../../db/dump/testdata/sqlite3.sql")
	if err != nil {
		t.Fatal(err)
	}
	want := staged(t, string(script))
	for name, text := range map[string]string{"of sqlite3": string(script), "of ours": "-- a comment\n" + want, "in capitals": strings.Replace(string(script), "PRAGMA foreign_keys=OFF", "pragma  foreign_keys = off ", 1)} {
		c := newCluster(t)
		told, err := c.load(text, Options{})
		if err != nil {
			t.Fatalf("%s: %v\n%s", name, err, told)
		}
		if got := dumped(t, c.conn); got != want {
			t.Errorf("%s: loaded\n%s\nwant\n%s", name, got, want)
		}
		for _, says := range []string{"loaded 9 rows into 5 tables, with 1 index, 1 view and 1 trigger, from d.sql in ", "checked the foreign keys of 2 tables: no violation\n"} {
			if !strings.Contains(told, says) {
				t.Errorf("%s: it says %q, not %q", name, told, says)
			}
		}
	}
	if left, _ := filepath.Glob(filepath.Join(os.TempDir(), "rsqld-load-*")); len(left) > 0 {
		t.Errorf("left behind: %v", left)
	}
}

// TestLoadBounds proves that requests stay small for a dump of any size, and that a statement of a dump may be longer
// than a cluster permits.
func TestLoadBounds(t *testing.T) {
	if testing.Short() {
		t.Skip("too long for -short")
	}
	inParts(t)
	var b strings.Builder
	for i := range 20_000 {
		fmt.Fprintf(&b, "INSERT INTO t VALUES(%d,'%s');\n", i, strings.Repeat("x", 60))
	}
	blob := strings.Repeat("ab", MaxStatement/2+1000)
	c := newCluster(t)
	told, err := c.load(frame("CREATE TABLE t(a, b);\n"+b.String()+"CREATE TABLE big(x);\nINSERT INTO big VALUES(X'"+blob+"');"), Options{})
	if err != nil || !strings.Contains(told, "loaded 20,001 rows into 2 tables") {
		t.Fatalf("%v, %.1000s", err, told)
	}
	if rows, err := c.run(driver.Request{SQL: "select length(x) from big"}); err != nil || rows[0][0] != int64(len(blob)/2) {
		t.Errorf("%v, %v", rows, err)
	}
	if c.requests < 20_000/importRows {
		t.Errorf("it took %d requests", c.requests)
	}
	c = newCluster(t)
	if told, err := c.load(frame("CREATE TABLE t(a, b);\n"+b.String()), Options{}); err != nil || c.largest > 2*importBytes {
		t.Errorf("%v, the largest request has %d bytes; %s", err, c.largest, told)
	}
}

// TestLoadCircles proves that rows that reference each other load with foreign keys on.
func TestLoadCircles(t *testing.T) {
	script := staged(t, `CREATE TABLE a(id INTEGER PRIMARY KEY, b NOT NULL REFERENCES b(id));
INSERT INTO a VALUES(1,10); INSERT INTO a VALUES(2,20); INSERT INTO a VALUES(3,10);
CREATE TABLE b(id INTEGER PRIMARY KEY, a NOT NULL REFERENCES a(id));
INSERT INTO b VALUES(10,1); INSERT INTO b VALUES(20,2);
CREATE TABLE chain(id INTEGER PRIMARY KEY, next REFERENCES chain(id));
WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 2000) INSERT INTO chain SELECT i, nullif(i + 1, 2001) FROM n`)
	c := newCluster(t)
	if told, err := c.load(script, Options{}); err != nil || dumped(t, c.conn) != staged(t, script) {
		t.Errorf("%v, %s", err, told)
	}
}

// TestLoadRefused proves that errors of a dump are reported with their line before the cluster changes, and that
// nothing after them is executed, even with --keep-going.
func TestLoadRefused(t *testing.T) {
	for name, test := range map[string]struct{ script, says string }{
		"a wrong statement":  {frame("CREATE TABLE t(a);\nINSERT INTO nowhere VALUES(1);"), "error: no such table: nowhere (the script begins like a dump of sqlite3 and is loaded as one)\n  at d.sql:4\n"},
		"incomplete":         {"PRAGMA foreign_keys=OFF;\nBEGIN TRANSACTION;\nCREATE TABLE t(a);\n", "ends without COMMIT"},
		"cut in a statement": {"PRAGMA foreign_keys=OFF;\nBEGIN TRANSACTION;\nCREATE TABLE t(a);\nINSERT INTO t VALUES('x", "error: unrecognized token"},
		"cut in a word":      {"PRAGMA foreign_keys=OFF;\nBEGIN TRANSACTION;\nCREATE TABLE t(a);\nINSERT INTO t VAL", "ends without COMMIT"},
		"rolled back":        {"PRAGMA foreign_keys=OFF;\nBEGIN TRANSACTION;\nCREATE TABLE t(a);\nROLLBACK; -- due to errors\n", "ends with ROLLBACK"},
		"contentless":        {staged(t, "CREATE VIRTUAL TABLE f USING fts5(x, content='', tokenize=trigram, detail=none); INSERT INTO f VALUES('zyxabc')"), "`rsqld restore` of the dump"},
		"another module":     {frame("CREATE VIRTUAL TABLE f USING dbstat;"), `table f (d.sql:3) is of the unsupported module "dbstat"`},
		"FTS4":               {frame("PRAGMA writable_schema=ON;\nINSERT INTO sqlite_schema VALUES('table','docs','docs',0,'CREATE VIRTUAL TABLE docs USING fts4(x)');\nCREATE TABLE docs_content(docid, c0x);"), `CREATE VIRTUAL TABLE "docs" USING fts5("x")`},
		"a collation":        {frame("CREATE TABLE notes(s COLLATE LOCALIZED);"), "rows of table notes and compare their texts by bytes, replace COLLATE LOCALIZED by"},
		"an existing name":   {frame("CREATE TABLE t(a);\nCREATE INDEX OLD ON t(a);"), "creating the schema: table old already exists"},
		"an existing table":  {frame("CREATE TABLE old(a);\nCREATE TABLE t(a);"), "creating the schema: table old already exists"},
	} {
		for _, keepGoing := range []bool{false, true} {
			c := newCluster(t)
			if _, err := c.run(driver.Request{SQL: "create table old(kept)"}); err != nil {
				t.Fatal(err)
			}
			before := dumped(t, c.conn)
			script := test.script
			if !strings.HasPrefix(name, "cut") {
				script += "\nCREATE TABLE behind(x);"
			}
			told, err := c.load(script, Options{KeepGoing: keepGoing})
			if err == nil || !strings.Contains(told, test.says) || strings.Count(told, "nothing of d.sql was loaded") != 1 {
				t.Errorf("%s: %v, says %q", name, err, told)
			}
			if after := dumped(t, c.conn); after != before {
				t.Errorf("%s: it has changed the cluster:\n%s", name, after)
			}
		}
	}
}

// TestLoadBrokenKeys proves that rows that violate a foreign key are loaded, as by sqlite3, with a warning. Foreign
// keys stay off in the session.
func TestLoadBrokenKeys(t *testing.T) {
	c := newCluster(t)
	told, err := c.load(frame("CREATE TABLE c(p REFERENCES p);\nINSERT INTO c VALUES(7);\nCREATE TABLE p(id INTEGER PRIMARY KEY);"), Options{})
	if err != nil || !strings.Contains(told, `warning: table c has 1 row with a broken foreign key: PRAGMA foreign_key_check("c") lists them`) {
		t.Errorf("%v, %s", err, told)
	}
	if c.conn.ForeignKeys() {
		t.Error("foreign keys are on again")
	}
}

// TestLoadTooLong proves that a statement that is too long ends a dump, even with --keep-going, because the rest is not
// a complete dump.
func TestLoadTooLong(t *testing.T) {
	defer func(limit int) { maxDumpStatement = limit }(maxDumpStatement)
	maxDumpStatement = 1000
	c := newCluster(t)
	told, err := c.load(frame("CREATE TABLE t(a);\nINSERT INTO t VALUES('"+strings.Repeat("x\n", 600)+"');"), Options{KeepGoing: true})
	if err == nil || c.requests > 0 || !strings.Contains(told, "longer than") || !strings.Contains(told, "nothing of d.sql was loaded") {
		t.Errorf("%v, %d requests, %s", err, c.requests, told)
	}
}

// TestLoadFails proves that a load that fails or is interrupted reports what was loaded.
func TestLoadFails(t *testing.T) {
	inParts(t)
	script := frame("CREATE TABLE one(a);\nINSERT INTO one VALUES(1);\nINSERT INTO one VALUES(2);\nCREATE TABLE two(a);\nINSERT INTO two VALUES('stop');\nCREATE TABLE three(a);\nCREATE TRIGGER late AFTER INSERT ON one BEGIN SELECT 1; END;")
	interrupts := make(chan os.Signal)
	for name, refuse := range map[string]func() error{
		"lost": func() error { return &driver.Error{Class: driver.ClassNoQuorum, Message: "no quorum", Offset: -1} },
		"interrupted": func() error {
			interrupts <- os.Interrupt
			return &driver.Error{Class: driver.ClassCancelled, Message: "cancelled", Offset: -1}
		},
	} {
		c := newCluster(t)
		c.refuse = func(r driver.Request) error {
			if len(r.Args) == 2 && r.Args[1] == "stop" {
				return refuse()
			}
			return nil
		}
		told, err := c.load(script, Options{Interrupts: interrupts})
		if err == nil || !strings.Contains(told, "2 rows of d.sql were loaded (complete tables: one, three); drop its tables before you load it again\n"+
			"  incomplete tables: two (0 of 1 row)\n  not created: trigger late, any counters of AUTOINCREMENT\n") {
			t.Errorf("%s: %v, says %q", name, err, told)
		}
		if name == "lost" && !strings.Contains(told, "error: loading table two (d.sql:6): 1 row after the first 2 of the dump: no quorum") {
			t.Errorf("%s: says %q", name, told)
		}
	}
}

// TestLoadInterrupted proves that an interrupt ends the reading of a dump, and that nothing is loaded.
func TestLoadInterrupted(t *testing.T) {
	interrupts := make(chan os.Signal, 1)
	var once sync.Once
	now := func() time.Time { // called when the first statement has been recognized as part of a dump
		once.Do(func() { interrupts <- os.Interrupt })
		return time.Now()
	}
	c := newCluster(t)
	told, err := c.load("PRAGMA foreign_keys=OFF; BEGIN TRANSACTION; CREATE TABLE t(a); COMMIT;",
		Options{Interrupts: interrupts, Now: now})
	if exitCode(err) != ExitInterrupted || c.requests > 0 || told != "nothing of d.sql was loaded\ninterrupted\n" {
		t.Errorf("%v, %d requests, says %q", err, c.requests, told)
	}
}

// TestNoLoad proves that scripts that only begin like a dump run as scripts.
func TestNoLoad(t *testing.T) {
	for name, script := range map[string]string{
		"no transaction":  "PRAGMA foreign_keys=OFF;\nCREATE TABLE t(a);",
		"the pragma":      "PRAGMA foreign_keys=OFF;",
		"later":           "SELECT 1;\nPRAGMA foreign_keys=OFF;\nBEGIN TRANSACTION;\nCREATE TABLE t(a);\nCOMMIT;",
		"another setting": "PRAGMA foreign_keys=ON;\nBEGIN TRANSACTION;\nCREATE TABLE t(a);\nCOMMIT;",
	} {
		c := newCluster(t)
		want := len(strings.Split(script, "\n"))
		if told, err := c.load(script, Options{}); err != nil || c.requests != want {
			t.Errorf("%s: %d requests instead of %d, %v, %s", name, c.requests, want, err, told)
		}
	}
}
