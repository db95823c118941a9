package files

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/internal/engine/indexcheck"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/sqlite"
)

// fileOf returns the content of a database with small pages after a script, which may write to the schema.
func fileOf(t testing.TB, script string) []byte {
	t.Helper()
	path := filepath.Join(t.TempDir(), "a.db")
	conn, err := sqlite.Open(path, sqlite.Options{Create: true})
	if err != nil {
		t.Fatal(err)
	}
	err = conn.Exec("pragma page_size=512; pragma synchronous=off; pragma writable_schema=on;" + script)
	content, readErr := os.ReadFile(path)
	if err := errors.Join(err, readErr, conn.Close()); err != nil {
		t.Fatalf("%s: %v", script, err)
	}
	return content
}

// verdict is what a check says about a file.
type verdict struct{ isRefused, isRepairable, hasWarnings bool }

// plainVerdict returns the verdict of a PRAGMA of SQLite.
func plainVerdict(conn *sqlite.Conn, pragma IntegrityCheck) (v verdict, rows []string) {
	rows, err := model.QueryAll(conn, "PRAGMA "+string(pragma), func(row *sqlite.Stmt) string { return row.ColumnText(0) })
	if err != nil {
		return verdict{isRefused: true}, append(rows, err.Error())
	}
	onlyIndexes := true
	for _, row := range rows {
		if slices.ContainsFunc(warningPrefixes, func(prefix string) bool { return strings.HasPrefix(row, prefix) }) {
			v.hasWarnings = true
		} else if row != "ok" {
			v.isRefused, onlyIndexes = true, onlyIndexes && aboutIndex.MatchString(row)
		}
	}
	return verdict{v.isRefused, v.isRefused && onlyIndexes, v.hasWarnings && !v.isRefused}, rows
}

// compareChecks fails unless FullCheck has the verdict of PRAGMA integrity_check, whose rows it returns. isHidden is set
// for damage that quick_check does not find.
func compareChecks(t testing.TB, dir string, content []byte) (truth string, isHidden bool) {
	t.Helper()
	path := filepath.Join(dir, "damaged.db")
	if err := os.WriteFile(path, content, 0o600); err != nil {
		t.Fatal(err)
	}
	conn, err := sqlite.Open(path, sqlite.Options{Pragmas: []sqlite.Pragma{{Name: "trusted_schema", Value: "off"}}})
	if err != nil {
		return err.Error(), false
	}
	defer conn.Close()
	warnings, err := FullCheck.Run(conn)
	got := verdict{err != nil, errors.Is(err, ErrIndexes), err == nil && len(warnings) > 0}
	want, rows := plainVerdict(conn, FullCheck)
	// SQLite stops after 100 rows. Checks of single tables can find more.
	if got != want && (len(rows) < 100 || want.isRefused && !got.isRefused) {
		t.Errorf("the check returns %q, %v, and integrity_check returns %q", warnings, err, rows)
	}
	quick, _ := plainVerdict(conn, QuickCheck)
	if quick.isRefused { // a page can also be damaged after quick_check has read it
		if _, err := indexcheck.Unproven(conn); model.SQLiteCode(err) == sqlite.CodeMisuse {
			t.Error(err)
		}
	}
	return strings.Join(rows, "; "), want.isRefused && !quick.isRefused
}

// redefine returns a statement that changes definitions without changing what is stored.
func redefine(from, to string) string {
	return "; update sqlite_schema set sql = replace(sql, '" + from + "', '" + to + "')"
}

// The full check reports what PRAGMA integrity_check reports, for each of its comparisons.
func TestFullCheck(t *testing.T) {
	const (
		rows    = "; insert into t(a, b) values('one', 2), ('Two', 1), ('two', 3)"
		indexed = "create table t(a, b); create index i on t(a)" + rows
		keyed   = "create table t(a, b, primary key(a)) without rowid" + rows
	)
	for _, test := range []struct{ script, from, to, want string }{
		{script: indexed, want: "ok"},
		{script: indexed, from: "one", to: "onf", want: "row 1 missing from index i"},
		{script: indexed + redefine("t(a)", "t(b)"), want: "missing from index i"},
		{script: indexed + redefine("t(a)", "t(a desc)"), want: "missing from index i"},
		{script: indexed + redefine("t(a)", "t(a collate nocase)"), want: "missing from index i"},
		{script: indexed + redefine("t(a)", "t(upper(a))"), want: "missing from index i"},
		{script: indexed + redefine("t(a)", "t(a, b)"), want: "index i"},
		{script: indexed + redefine("t(a)", "t(a) where b > 1"), want: "ok"},
		{script: "create table t(a, b); create index i on t(a, b)" + rows + redefine("i on t(a, b)", "i on t(a)"), want: "index i"},
		{script: "create table t(id integer primary key, a); create index i on t(a, id); insert into t values(0x4142, 'one')" +
			redefine("t(a, id)", "t(a)"), from: "oneABAB", to: "oneABAC", want: "rowid not at end-of-record"},
		{script: "create table t(a, b); create index i on t(a) where b > 1" + rows + redefine("> 1", "> 0"), want: "row 2 missing"},
		{script: "create table t(a, b); create index i on t(a) where b > 1" + rows + redefine(" where b > 1", ""), want: "wrong # of entries"},
		{script: "create table t(a collate nocase, b); create index i on t(a)" + rows, from: "one", to: "One", want: "values differ"},
		{script: "create table t(a collate nocase, b); create index i on t(a)" + rows + redefine("INDEX", "UNIQUE INDEX"), want: "non-unique"},
		{script: "create table t(a); create index i on t(a); insert into t values(1), (1.0)" + redefine("INDEX", "UNIQUE INDEX"), want: "non-unique"},
		{script: "create table t(a, b unique); insert into t(a) values(1), (2)" + redefine("unique", "unique not null"), want: "non-unique"},
		{script: "create table t(a, b, c as (b + 1) unique)" + rows + redefine("+ 1", "+ 2"), want: "missing from index"},
		{script: keyed + redefine("key(a)", "key(a desc)"), want: "not in PRIMARY KEY order"},
		{script: keyed, from: "one", to: "two", want: "not in PRIMARY KEY order"},
		{script: keyed + "; create index i on t(b)", from: "one", to: "onf", want: "missing from index i"},
		{script: "create table t(a primary key, b, c) without rowid; create index i on t(b)" + rows, from: "one", to: "onf", want: "missing from index i"},
		{script: "create table t(a); create index i on t(date(a)); insert into t values('2020-01-01')" +
			redefine("date(a)", "date(a, ''utc'')"), want: "non-deterministic use of date()"},
		{script: "create table t(a, b check(b > 0)); create index i on t(a)" + rows + redefine("> 0", "> 1"), want: "CHECK constraint"},
		{script: "create table t(a, b check(b > 0)); create index i on t(a)" + rows + redefine("> 0", "> 1"), from: "one", to: "onf", want: "missing"},
		{script: "create table t(a text, b any) strict" + rows + redefine("a text", "a int"), want: "non-INT value"},
		{script: "create virtual table t using fts5(a, b)" + rows + "; update t_content set c0 = 'other'", want: "checksum mismatch"},
		{script: "create virtual table t using rtree(id, a, b); insert into t values(1, 2, 3); delete from t_rowid", want: "In RTree"},
		{script: indexed + "; delete from sqlite_schema where name = 'i'", want: "never used"},
	} {
		content := bytes.Replace(fileOf(t, test.script), []byte(test.from), []byte(test.to), 1)
		if truth, _ := compareChecks(t, t.TempDir(), content); !strings.Contains(truth, test.want) || t.Failed() {
			t.Fatalf("%+v: integrity_check returns %s", test, truth)
		}
	}
}

// An expression that fails for a row hides no damage of the file or of another table.
func TestDamageBesideFailingExpression(t *testing.T) {
	const failing = `create table f(a); insert into f values('x'); alter table f add b text as (a ->> 'b');
		create table t(a); create index i on t(a + 1); insert into t values(1); pragma writable_schema=on; `
	for damage, want := range map[string]string{
		"delete from sqlite_schema where name = 'i'":                            "never used",
		"update sqlite_schema set sql = replace(sql, '+ 1', '+ 2')":             "missing from index",
		"update sqlite_schema set sql = replace(sql, 'a ->>', 'absent(a) ->>')": "absent",
	} {
		path := filepath.Join(t.TempDir(), "db")
		if err := os.WriteFile(path, fileOf(t, failing+damage), 0o600); err != nil {
			t.Fatal(err)
		}
		conn, err := sqlite.Open(path, sqlite.CheckpointOptions())
		if err != nil {
			t.Fatal(err)
		}
		_, err = FullCheck.Run(conn)
		if err = errors.Join(err, conn.Close()); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", damage, err, want)
		}
	}
}

// manyIndexes has trees of several levels, overflow pages, and values of all storage classes.
const manyIndexes = `begin; create table t(a, b text collate nocase, c real, d not null unique);
	create index ta on t(a desc); create unique index tb on t(b, c); create index tc on t(c + 1, b collate rtrim) where d % 2;
	create table w(a, b collate nocase, primary key(b desc, a)) without rowid; create index wa on w(a);
	insert into t with recursive n(i) as (select 1 union all select i + 1 from n where i < 60)
		select case i % 5 when 0 then null when 1 then i * i * i * i * i * i when 2 then i / 7.0 when 3 then 'a' || i % 9
			else cast(printf('%.*c', i * i / 5, 'b') as blob) end, char(65 + i % 3 + i % 2 * 32, 32 + i % 4), i / 2.0, i * 37 % 101 from n;
	insert into w select d, b from t; commit`

// The checks agree about files in which one byte is changed.
func TestFullCheckOfChangedBytes(t *testing.T) {
	sound, dir, random := fileOf(t, manyIndexes), t.TempDir(), rand.New(rand.NewPCG(1, 2))
	files, hidden := 10_000, 0
	if testing.Short() {
		files = 150
	}
	for range files {
		content := slices.Clone(sound)
		at, bits := random.IntN(len(content)), byte(1)<<random.IntN(8)
		content[at] ^= bits
		if _, isHidden := compareChecks(t, dir, content); isHidden {
			hidden++
		}
		if t.Failed() {
			t.Fatalf("with the bits %#x of byte %d changed", bits, at)
		}
	}
	if hidden < files/10 {
		t.Errorf("only %d of %d files have damage that quick_check does not find", hidden, files)
	}
}

func FuzzFullCheck(f *testing.F) {
	sound := fileOf(f, manyIndexes)
	f.Add(uint16(1500), []byte{1}, uint16(3000), []byte{0x80, 2})
	f.Fuzz(func(t *testing.T, at uint16, patch []byte, otherAt uint16, otherPatch []byte) {
		content := slices.Clone(sound)
		copy(content[int(at)%len(content):], patch)
		copy(content[int(otherAt)%len(content):], otherPatch)
		compareChecks(t, t.TempDir(), content)
	})
}
