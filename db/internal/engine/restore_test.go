package engine

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/internal/command/commandpb"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/restorefile"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/raft"
)

// foreign creates a database as another program would.
func foreign(t testing.TB, options []sqlite.Pragma, statements ...string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "foreign.db")
	conn, err := sqlite.Open(path, sqlite.Options{Create: true, Pragmas: options})
	if err != nil {
		t.Fatal(err)
	}
	for _, sql := range statements {
		if err := conn.Exec(sql); err != nil {
			t.Fatalf("%q: %v", sql, err)
		}
	}
	if err := conn.Close(); err != nil {
		t.Fatal(err)
	}
	return path
}

// foreignRows create tables whose content would change if they were copied with SQL.
var foreignRows = []string{
	"create table t(a)", "insert into t(rowid, a) values(5, 'five'), (900, x'00ff'), (-3, 1e300 * 1e10)",
	"create table auto(id integer primary key autoincrement, v)", "insert into auto values(77, 'x')", "delete from auto",
	"create virtual table ft using fts5(body)", "insert into ft(rowid, body) values(33, 'hello world')",
	"create virtual table rt using rtree(id, x0, x1)", "insert into rt values(4, 1, 2)",
	"create table w(k primary key, v) without rowid", "insert into w values('k', null)",
	"create view v as select a from t", "create trigger tr after insert on t begin insert into w values(new.a, 1); end",
	"create index t_a on t(a)", "analyze", "pragma user_version=7", "pragma application_id=99",
}

const foreignContent = `select (select group_concat(rowid || quote(a)) from t), (select group_concat(name || seq) from sqlite_sequence),
	(select group_concat(rowid || body) from ft where ft match 'hello'), (select group_concat(id || x0) from rt), (select group_concat(k || quote(v)) from w),
	(select group_concat(a) from v where a = 'five'), (select count(*) from sqlite_stat1)`

const foreignWant = "-39.0e+999,5'five',900X'00FF'|auto77|33hello world|41.0|kNULL|five|9"

// prepare returns the content of the file that PrepareRestore creates.
func prepare(t testing.TB, source string) []byte {
	t.Helper()
	r, err := restorefile.PrepareRestore(t.Context(), source, filepath.Join(t.TempDir(), "prepared"))
	if err != nil {
		t.Fatal(err)
	}
	content, err := os.ReadFile(r.Path)
	if err != nil {
		t.Fatal(err)
	}
	return content
}

// backupFile creates a backup and returns the path of a copy.
func backupFile(t testing.TB, e *Engine) string {
	t.Helper()
	backup, err := e.Backup(t.Context(), func(BackupState) {})
	if err != nil {
		t.Fatal(err)
	}
	path := savedFile(t, backup, backup.Bytes)
	noError(t, backup.Close())
	return path
}

// part adds an entry with a part of a file.
func (l *log) part(file []byte, from, to int) raft.Entry {
	l.t.Helper()
	sum := sha256.Sum256(file)
	return l.command(&commandpb.Command{Body: &commandpb.Command_UploadPart{UploadPart: &commandpb.UploadPart{
		Sha256: sum[:], Size: uint64(len(file)), Offset: uint64(from), Content: file[from:to]}}})
}

// restore adds entries with the parts of a file, a write after each part, and the entry that restores the file.
func (l *log) restore(file []byte) {
	l.t.Helper()
	const parts = 7
	first := l.next()
	for i := range parts {
		l.part(file, i*len(file)/parts, (i+1)*len(file)/parts)
		l.script("create table if not exists beside(a)", "insert into beside values(random())")
	}
	l.finish(first)
}

func (l *log) finish(first raft.Index) {
	l.t.Helper()
	l.command(&commandpb.Command{Body: &commandpb.Command_Restore{Restore: &commandpb.Restore{First: uint64(first)}}})
}

func (l *log) drop(first raft.Index, have int) {
	l.t.Helper()
	l.command(&commandpb.Command{Body: &commandpb.Command_DropUpload{DropUpload: &commandpb.DropUpload{First: uint64(first), Have: uint64(have)}}})
}

// A restore keeps the content of the file, including rowids, for every page size. It also keeps the internal tables of
// the cluster. Later statements have the same effect as on the original file.
func TestRestore(t *testing.T) {
	t.Parallel()
	for name, options := range map[string][]sqlite.Pragma{
		"small pages": {{Name: "page_size", Value: "1024"}},
		"large pages": {{Name: "page_size", Value: "65536"}},
		"our own":     {{Name: "page_size", Value: "4096"}, {Name: "auto_vacuum", Value: "2"}},
		"a log":       {{Name: "journal_mode", Value: "wal"}},
	} {
		t.Run(name, func(t *testing.T) {
			e := openEngine(t, Config{})
			l := newLog(t)
			l.bootstrap(map[string]string{model.SettingMaxRows: "12345"})
			l.must(e, "create table gone(a); insert into gone values(1)")
			session := sessionID(l.passed.Age, 1)
			l.numbered(session, 1, "insert into gone values(2)")
			l.apply(e)
			members, chain := fmt.Sprint(e.Members()), e.Chain()
			l.restore(prepare(t, foreign(t, options, foreignRows...)))
			if r := l.one(e); r.Err != nil || e.Applied() != r.Index || e.Chain().Index != r.Index || e.Chain() == chain {
				t.Fatalf("restored: %+v", r)
			}
			for _, again := range []*Engine{e, openEngine(t, copyFiles(t, e))} {
				if got := rowsOf(t, again, foreignContent); got != foreignWant {
					t.Errorf("it holds\n%s\nwant\n%s", got, foreignWant)
				}
				if got := rowsOf(t, again, "select count(*) from sqlite_schema where name = 'gone' union all select user_version from pragma_user_version"); got != "0 7" {
					t.Errorf("the old table and the user version: %s", got)
				}
				if got := fmt.Sprint(again.Members()); got != members || again.Settings()[model.SettingMaxRows] != "12345" || again.Cluster() != e.Cluster() || len(again.Authorities()) != 1 {
					t.Errorf("members %s, settings %v, authorities %v", got, again.Settings(), again.Authorities())
				}
			}
			l.numbered(session, 1, "insert into gone values(2)")
			if r := l.one(e); r.Err != nil || !r.Repeated {
				t.Errorf("a write of before: %+v", r)
			}
			l.must(e, "insert into auto(v) values('next'); insert into t(a) values('w')")
			if got := rowsOf(t, e, "select (select max(id) from auto), (select max(rowid) from t)"); got != "78|901" {
				t.Errorf("the next rowids are %s", got)
			}
		})
	}
}

// A backup can be restored after later changes.
func TestRestoreBackup(t *testing.T) {
	t.Parallel()
	e := openEngine(t, Config{})
	l := newLog(t)
	l.bootstrap(nil)
	l.must(e, strings.Join(foreignRows, ";"))
	path := backupFile(t, e)
	l.must(e, "delete from t; drop table ft")
	l.restore(prepare(t, path))
	if r := l.one(e); r.Err != nil {
		t.Fatal(r.Err)
	}
	if got := rowsOf(t, e, foreignContent); got != foreignWant {
		t.Errorf("it holds\n%s\nwant\n%s", got, foreignWant)
	}
}

// Files that cannot be restored are refused with a reason and are not changed.
func TestNotRestorable(t *testing.T) {
	t.Parallel()
	corrupt := foreign(t, nil, "create table t(a)", "insert into t with recursive n(i) as (select 1 union all select i + 1 from n where i < 2000) select i from n", "create index t_a on t(a)")
	content, err := os.ReadFile(corrupt)
	if err != nil {
		t.Fatal(err)
	}
	for i := 3 * 4096; i < 4*4096; i++ {
		content[i] ^= 0x5a
	}
	text, empty := filepath.Join(t.TempDir(), "text"), filepath.Join(t.TempDir(), "empty")
	if err := errors.Join(os.WriteFile(corrupt, content, 0o600), os.WriteFile(text, []byte("id,name\n1,x\n"), 0o600), os.WriteFile(empty, nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	for want, path := range map[string]string{
		"no SQLite database: it begins with \"id,name": text,
		"no SQLite database: it begins with \"\"":      empty,
		"malformed":          corrupt,
		"_rsqld_mine":        foreign(t, nil, "create table _rsqld_mine(a)"),
		"malformed inverted": foreign(t, nil, "create virtual table f using fts5(a)", "insert into f values('x')", "drop table f_docsize"),
		"\"dbstat\"": foreign(t, nil, "create table t(a)", "pragma writable_schema=on",
			"insert into sqlite_schema values('table', 'v', 'v', 0, 'CREATE/**/VIRTUAL TABLE v USING dbstat')"),
		`"t" may not hold the rowid 9223372036854775807`: foreign(t, nil, "create table t(rowid, _rowid_, a)", "insert into t(oid) values(9223372036854775807)"),
		`"all" may not hold the rowid 9223372036854775807`: foreign(t, nil, "create table 'all'(id integer primary key, rowid, _rowid_, oid)",
			"insert into 'all'(id) values(9223372036854775807)"),
		`"f_docsize" may not hold`: foreign(t, nil, "create virtual table f using fts5(a, content='')", "insert into f(rowid, a) values(9223372036854775807, 'x')"),
		`"sqlite_sequence" may not hold the rowid 9223372036854775000`: foreign(t, nil, "create table t(id integer primary key autoincrement)",
			"insert into t values(1)", "update sqlite_sequence set rowid = 9223372036854775000"),
		`"sqlite_stat1" may not hold`: foreign(t, nil, "create table t(a unique)", "insert into t values(1)", "analyze", "update sqlite_stat1 set rowid = 9223372036854775807"),
	} {
		before, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		target := filepath.Join(t.TempDir(), "target")
		if _, err := restorefile.PrepareRestore(t.Context(), path, target); !errors.Is(err, model.ErrNotRestorable) || !strings.Contains(err.Error(), want) {
			t.Errorf("want %s, got %v", want, err)
		}
		if after, err := os.ReadFile(path); err != nil || string(after) != string(before) {
			t.Errorf("%s: the file was changed (%v)", want, err)
		}
		if left, err := filepath.Glob(target + "*"); err != nil || len(left) > 0 {
			t.Errorf("%s: left behind %v", want, left)
		}
	}
}

// oddRows create valid but unusual content, and oddWrites contains statements that depend on it.
var oddRows = []string{
	"create table named(rowid, _rowid_, oid, a)", "insert into named values(1, 2, 3, 4)",
	"create table last(id integer primary key)", "insert into last values(9223372036854775806)",
	"create table a1(id integer primary key autoincrement, v)", "insert into a1 values(9223372036854775806, 1)",
	"create table a2(id integer primary key autoincrement, v)", "insert into a2(v) values(1)", "update sqlite_sequence set seq = '7x' where name = 'a2'",
	"create table a3(id integer primary key autoincrement, v)", "insert into sqlite_sequence values('a3', 1e19), ('a3', 5), (null, x'00')",
	"create table wide(a, " + strings.Repeat(" ", model.LeastValue) + "b)",
	"create table p(id integer primary key)", "create table c(p references p(gone), q references p)", "insert into c values(null, 5)",
	"create table checked(a check(a > 0))", "pragma ignore_check_constraints=on", "insert into checked values(-1)",
	"create table s(a, b)", "create index s_a on s(a)", "create index s_b on s(b)", "insert into s values(1, 1), (1, 2), (2, 1)", "analyze",
	"update sqlite_stat1 set stat = '9223372036854775807 0 unordered sz=-1'", "insert into sqlite_stat1 values('s', 'gone', x'00'), (null, null, null)",
	"create view five as select 1 a, 2 a, 3 a, 4 a, 5 a, 6 a", "create view secret as select * from _rsqld_tokens",
	"create trigger sly after insert on s when new.a = 9 begin update _rsqld_settings set value = 1; end",
	"create trigger local after insert on s when new.a = 8 begin insert into named(a) values(sqlite_version()); end",
	"create virtual table ext using fts5(a, content='s', content_rowid='a')", "pragma default_cache_size=1",
}

const oddWrites = `insert into named(a) values(5); insert into last default values; insert into a1(v) values(2); insert or rollback into a1(v) values(3);
	insert into a2(v) values(2); insert into a3(v) values(2); insert or rollback into a3(v) values(3); insert into wide values(1, zeroblob(2097000));
	insert into wide values(1, zeroblob(2097153)); insert into c values(1, 1); delete from p; update c set q = null; update checked set a = a; create table made as select * from five;
	insert into named(a) select b from s where a = 1 and b = 1 limit 1; insert into named(a) select count(*) from secret; insert into s values(9, 9); insert into s values(7, 7);
	insert into ext(ext) values('rebuild'); insert into ext(rowid, a) values(3, 'x'); analyze; drop index s_a; alter table wide rename to wider; alter table named add column b default (random()); reindex`

// Replicas that restored unusual content have equal results for every write, and none of them stops.
func TestEqualOddRestore(t *testing.T) {
	t.Parallel()
	l := newLog(t)
	l.bootstrap(map[string]string{model.SettingMaxValue: fmt.Sprint(model.LeastValue)})
	l.restore(prepare(t, foreign(t, nil, oddRows...)))
	for range 2 {
		for sql := range strings.SplitSeq(oddWrites, ";") {
			l.script(sql)
		}
	}
	want := replica{name: "one by one", batch: 1}.run(t, l)
	if differs := l.difference(replica{name: "7", batch: 7, restarts: 5}.run(t, l), want); differs != "" {
		t.Fatal(differs)
	}
	if failed, codes := want.powers(); failed < 20 || len(codes) < 5 {
		t.Errorf("%d of %d entries failed, with codes %v: the content is not odd", failed, len(want.results), codes)
	}
}

// Replicas are equal even if the restore is at different positions of their batches and they restart at different
// times.
func TestEqualRestore(t *testing.T) {
	t.Parallel()
	source := openEngine(t, Config{})
	first := newLog(t)
	first.bootstrap(nil)
	first.must(source, hostileSchema)
	l := hostileLog(t, 150, nil)
	l.restore(prepare(t, backupFile(t, source)))
	l.entries = append(l.entries, hostileLog(t, 150, nil).entries[2:]...)
	for i := range l.entries {
		l.entries[i].ID.Index = raft.Index(i + 1)
	}
	l.mustBeEqual(t)
}
