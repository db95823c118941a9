package engine

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/restorefile"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/testcluster/machine"
)

// restored returns an engine that has restored a file, and the warnings.
func restored(t *testing.T, o restorefile.RestoreOptions, path string) (*Engine, string) {
	t.Helper()
	r, err := o.Prepare(t.Context(), path, filepath.Join(t.TempDir(), "prepared"))
	if err == nil {
		err = restorefile.CheckRestorable(t.Context(), r.Path, model.Newest())
	}
	if err != nil {
		t.Fatal(err)
	}
	e, l := openEngine(t, Config{}), newLog(t)
	l.bootstrap(nil)
	l.apply(e)
	content, err := os.ReadFile(r.Path)
	if err != nil {
		t.Fatal(err)
	}
	l.restore(content)
	if result := l.one(e); result.Err != nil {
		t.Fatal(result.Err)
	}
	return e, strings.Join(r.Warnings, "\n")
}

// A database in UTF-16 is restored with its rows, rowids, counters and full-text indexes. An fts5vocab table is left out.
func TestRestoreUTF16(t *testing.T) {
	t.Parallel()
	for _, encoding := range []string{"'UTF-16le'", "'UTF-16be'"} {
		options := []sqlite.Pragma{{Name: "encoding", Value: encoding}}
		e, _ := restored(t, restorefile.RestoreOptions{}, foreign(t, options, foreignRows...))
		if got := rowsOf(t, e, foreignContent); got != foreignWant {
			t.Errorf("it holds\n%s\nwant\n%s", got, foreignWant)
		}
		e, warnings := restored(t, restorefile.RestoreOptions{}, foreign(t, options, "pragma user_version=7",
			`create table "ü"(a unique); insert into "ü" values('東京😀')`,
			"create virtual table bare using fts5(a, content=''); insert into bare(rowid, a) values(7, 'grün')",
			"create virtual table terms using fts5vocab(bare, row)"))
		if got := rowsOf(t, e, `select hex(a), (select rowid from bare('grün')), user_version from "ü", pragma_user_version`); got != "E69DB1E4BAACF09F9880|7|7" {
			t.Error(got)
		}
		if !strings.Contains(warnings, `"terms" is left out`) || !strings.Contains(warnings, "converted from UTF-16") {
			t.Error(warnings)
		}
	}
}

// The write-ahead log of a symbolic link is next to its target.
func TestRestoreLink(t *testing.T) {
	machine.NeedsUnix(t, "symbolic links")
	t.Parallel()
	path, link := filepath.Join(t.TempDir(), "live"), filepath.Join(t.TempDir(), "link")
	conn, err := sqlite.Open(path, sqlite.Options{Create: true, Pragmas: []sqlite.Pragma{{Name: "journal_mode", Value: "wal"}}})
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if err := errors.Join(conn.Exec("create table t(a); insert into t values(1); pragma wal_checkpoint; insert into t values(2)"), os.Symlink(path, link)); err != nil {
		t.Fatal(err)
	}
	if e, _ := restored(t, restorefile.RestoreOptions{}, link); rowsOf(t, e, "select a from t") != "1 2" {
		t.Error(rowsOf(t, e, "select a from t"))
	}
}

// The warnings name exactly the objects with which statements fail.
func TestRestoreWarnings(t *testing.T) {
	t.Parallel()
	_, warnings := restored(t, restorefile.RestoreOptions{MaxValue: model.LeastValue}, foreign(t, nil,
		"create table bad_rows(a, b); insert into bad_rows values(zeroblob(1500000), zeroblob(1500000))",
		"create table good(a, b as (a)); insert into good values(zeroblob(1000000)), (zeroblob(1000000)), (zeroblob(1000000))",
		"create view bad_view as select name from pragma_table_info('good')", "create view good_view as select 'a' regexp 'b'",
		"create trigger bad_trigger after update on good begin select unknown(); end",
		"create trigger good_trigger instead of delete on good_view begin select 1; end"))
	if strings.Count(warnings, `"bad_`) != 3 || strings.Contains(warnings, `"good`) {
		t.Error(warnings)
	}
}

// The statements in a refusal, executed by the installed sqlite3, give a file that is restored with its data.
func TestRestoreAdvice(t *testing.T) {
	t.Parallel()
	shell, err := exec.LookPath("sqlite3")
	if err != nil {
		machine.Lacks(t, "the program sqlite3")
	}
	const search = "select rowid from docs('green')"
	for script, query := range map[string]string{
		`create virtual table docs using fts4(a text, "b c", tokenize=porter); insert into docs(docid, "b c") values(7, 'greens');
			create table t(a); create trigger copy after insert on t begin insert into docs(a) values(new.a); end`: search,
		"create virtual table docs using fts3; insert into docs(docid, content) values(7, 'green')":                            search,
		"create table t(a); insert into t(rowid, a) values(7, 'green'); create virtual table docs using fts4(a, content=t)":    search,
		"create table docs(a collate uint unique, n); insert into docs values('a10', 7), ('a9', 1)":                            "select n from docs order by a limit 1",
		"create table docs(a, n, primary key(a COLLATE \"uint\")) without rowid; insert into docs values('a10', 7), ('a9', 1)": "select n from docs order by a limit 1",
	} {
		path := filepath.Join(t.TempDir(), "old")
		run := func(sql string) {
			if out, err := exec.Command(shell, "-bail", "-cmd", ".dbconfig defensive off", path, sql).CombinedOutput(); err != nil {
				t.Fatalf("%s: %v: %s", sql, err, out)
			}
		}
		run(script)
		_, err := restorefile.PrepareRestore(t.Context(), path, path+".prepared")
		if !errors.Is(err, model.ErrNotRestorable) || !strings.Contains(err.Error(), `table "docs"`) {
			t.Fatalf("%s: %v", script, err)
		}
		_, statements, _ := strings.Cut(err.Error(), "\n")
		run(statements)
		if e, _ := restored(t, restorefile.RestoreOptions{}, path); rowsOf(t, e, query) != "7" {
			t.Errorf("%s: %s", statements, rowsOf(t, e, query))
		}
	}
}
