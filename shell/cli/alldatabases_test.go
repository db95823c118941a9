package cli

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/sqltext"
	"github.com/rsqld/rsqld/shell/internal/repl"
)

func TestAllDatabases(t *testing.T) {
	o, dir := newOperator(t, 0), t.TempDir()
	o.withDatabases("default", "a1", "a2", "b")
	for _, name := range []string{"a1", "b"} {
		o.must(`sql -c "create table u(y)" --database ` + name)
	}
	const count = `sql --all-databases -c "select count(*) from t"`
	counts := func(want ...any) {
		t.Helper()
		o.command(count).expect(t, 0, fmt.Sprintf("-- default\n%d\n-- a1\n%d\n-- a2\n%d\n-- b\n%d\n", want...), "4/4 b: done")
	}
	script := writeFile(t, dir, "m.sql", "PRAGMA foreign_keys=OFF;\nBEGIN;\ninsert into t values(0); pragma foreign_keys;\n"+
		"create table u(y);\nCOMMIT;\nPRAGMA foreign_keys=ON;\n")
	journal := filepath.Join(dir, "m.log")
	migrate := "sql --all-databases -f " + script + " --journal " + journal

	mustContain(t, o.command(migrate).output(t, 1), "2/4 a1: failed: ", "m.sql:4", "already exists", "unchanged: a1, b; the same command")
	counts(2, 1, 2, 1)
	o.must(`sql --all-databases --match "a1, b*" -c "drop table u"`)
	mustContain(t, o.command(migrate).output(t, 0), "-- a1\n0\n-- b\n0\n", "done: 2, done before: 2, failed: 0")
	counts(2, 2, 2, 2)

	// The program was killed after the commit in b had begun.
	text, err := os.ReadFile(journal)
	if err != nil {
		t.Fatal(err)
	}
	writeFile(t, dir, "m.log", string(text[:bytes.LastIndex(text, []byte("\ndone b/"))]))
	mustContain(t, o.command(migrate).output(t, 1), "done: 0, done before: 3", "the outcome is unknown in b")

	other, err := openJournal(filepath.Join(dir, "used.log"), "cluster", "sum")
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close()
	o.fails(count+" --journal "+other.file.Name(), 2, "another command is using it")
	o.fails(count+" --journal "+journal, 2, "not that of this script")
	o.fails(count+" --journal "+script, 2, "not that of this script")
	o.fails(count+" --match a1,c*", 2, `no database matches "c*"`)
	mustContain(t, o.command(count+" --match a1 --match b").output(t, 0), "1/2 a1: done", "2/2 b: done")
	o.fails(count+" --journal "+writeFile(t, dir, "wide.log", "\xff\xfer\x00s\x00"), 2, "save it as UTF-8")
	o.fails(count+" --database b", 2, "excludes")
	o.fails("sql --match b"+readName, 2, "need --all-databases")
	o.fails(`sql --all-databases -c "delete from t; insert into missing values(1)"`, 1, "use --match default,a1,a2,b")
	token, _ := o.must("user add ann --role admin --database b")
	o.fails(count+" --token @"+writeFile(t, dir, "token", token), 2, "bound to the database b")

	w := o.command(`sql --all-databases -c "insert into t values(3) returning x"`)
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	w.Stdout = onWrite(interrupt)
	flags, run := sqlCommand().flags()
	if err := errors.Join(flags.Parse(w.Args[1:]), fillFlags(flags, w.LookupEnv, false)); err != nil {
		t.Fatal(err)
	}
	mustContain(t, fmt.Sprint(run(ctx, &w.Environment, nil)), "use --match a1,a2,b")
	counts(3, 2, 2, 2)

	o.must("database drop a1 --yes")
	o.withDatabases("a1")
	mustContain(t, o.command(migrate+" --match a?").output(t, 0), "done: 1, done before: 1")
	token, _ = o.must("user add reader --role read --database *")
	o.must(count + " --token @" + writeFile(t, dir, "token", token))
}

// onWrite is an output that calls a function.
type onWrite func()

func (f onWrite) Write(p []byte) (int, error) {
	f()
	return len(p), nil
}

var refusedMigrations = map[string]string{
	"begin; delete from t":                                  "without a COMMIT",
	"delete from t; commit":                                 "line 1 is not a part",
	"delete from t;\nbegin; delete from u; commit":          "line 2 is not a part",
	"begin; delete from t; commit;\n-- next\ndelete from u": "line 3 is not a part",
	"begin; delete from t; rollback":                        "not a part",
	"delete from t; pragma foreign_keys=off; delete from u": "would have no effect",
	"select 1;\n.use shop\ndelete from t":                   "line 2 has a command",
	"-- nothing\npragma foreign_keys=off; begin; commit;":   "no statement",
}

// Table rebuilds as tools write them keep the referring rows, as they do in sqlite3.
func TestMigrationKeepsReferringRows(t *testing.T) {
	o := newOperator(t, 0)
	o.must(`sql -c "create table p(id integer primary key); create table c(p references p on delete cascade)"`)
	o.must(`sql -c "insert into p values(1); insert into c values(1)"`)
	const off, on = "PRAGMA foreign_keys=OFF;", "PRAGMA foreign_keys=ON;"
	const rebuild = "create table n(id integer primary key); insert into n select id from p; drop table p;" +
		"alter table n rename to p;"
	for _, script := range []string{
		off + rebuild + on + "create index i on p(id)",
		"PRAGMA defer_foreign_keys=ON;" + off + rebuild + on + "PRAGMA defer_foreign_keys=OFF",
		"PRAGMA defer_foreign_keys=ON;" + off + "begin;" + rebuild + "commit;" + on,
		"create table u(a);" + off + rebuild + on + "pragma foreign_keys = off;" + rebuild + on,
		"vacuum",
	} {
		o.must(`sql --all-databases -c "` + script + `"`)
		o.prints(`sql -c "select count(*) from c"`, "1\n")
	}
	o.fails(`sql --all-databases -c "`+off+rebuild+on+`delete from p"`, 2, "split it into two scripts")
}

func TestQuestionToAllTakesNoLock(t *testing.T) {
	o := newOperator(t, 0)
	o.must(`sql -c "pragma user_version=7"`)
	reader, _ := o.must("user add reader --role read --database *")
	cluster, holder, err := o.command("").dial(t.Context(), target{address: o.cluster.Address(1), credential: o.cluster.Credential()})
	if err != nil {
		t.Fatal(err)
	}
	defer cluster.Close()
	if err := repl.Execute(t.Context(), holder, driver.Request{SQL: "begin immediate; create table t(a)"}, nil); err != nil {
		t.Fatal(err)
	}
	for _, user := range []string{"", "--token " + reader} {
		o.command(`sql --all-databases -c "pragma user_version" `+user).expect(t, 0, "-- default\n7\n", "done: 1")
	}
	if err := repl.Execute(t.Context(), holder, driver.Request{SQL: "commit"}, nil); err != nil {
		t.Errorf("the writer was pushed aside: %v", err)
	}
}

func TestTenantCannotForgeReport(t *testing.T) {
	o := newOperator(t, 0)
	o.must("sql -c \"create table t(a); create trigger g before insert on t begin select raise(abort, 'x\n9/9 other: done\n'); end\"")
	report := o.command(`sql --all-databases -c "insert into t values(1)"`).output(t, 1)
	if !strings.Contains(report, "9/9 other") || strings.Contains(report, "\n9/9") {
		t.Errorf("the report is\n%s", report)
	}
}

func TestRefusedMigrations(t *testing.T) {
	for script, says := range refusedMigrations {
		if _, err := parseMigration(script); err == nil || !strings.Contains(err.Error(), says) {
			t.Errorf("%q: %v", script, err)
		}
	}
}

// The body of a migration cannot end its transaction.
func FuzzMigration(f *testing.F) {
	for script := range refusedMigrations {
		f.Add(script)
	}
	f.Add("begin;\ncreate trigger g after insert on t begin select 1; end; -- end\ncommit")
	f.Fuzz(func(t *testing.T, script string) {
		m, err := parseMigration(script)
		for statement := range sqltext.Statements(m.body) {
			if err == nil && sqltext.ParseControl(statement) != sqltext.NoControl {
				t.Errorf("the body of %q contains %q", script, statement)
			}
		}
	})
}

func FuzzJournal(f *testing.F) {
	f.Add("committing a/1\r\ndone a/1\n\nfailed b/2")
	f.Fuzz(func(t *testing.T, lines string) {
		if states, err := parseJournal("head\n"+lines+"\ndone last/3", "head"); err == nil && states["last/3"] != committed {
			t.Errorf("after %q, the states are %v", lines, states)
		}
	})
}
