package likecheck

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/sqlite"
)

const former, uniform = uint32(model.UniformLike) - 1, uint32(model.UniformLike)

// written returns a database that one version has written, on a connection for another one.
func written(t *testing.T, sql string, by, reader uint32) *sqlite.Conn {
	t.Helper()
	path := t.TempDir() + "/db"
	conn, err := sqlite.Open(path, sqlite.Options{Create: true, UniformLike: by == uniform})
	if err == nil {
		err = errors.Join(conn.Exec(sql), conn.Close())
	}
	if err == nil {
		conn, err = sqlite.Open(path, Options(sqlite.Options{}, reader))
	}
	if err != nil {
		t.Fatalf("%s: %v", sql, err)
	}
	t.Cleanup(func() { conn.Close() })
	return conn
}

func problems(t *testing.T, conn *sqlite.Conn) (text string) {
	t.Helper()
	conflicts, err := Conflicts(conn)
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range conflicts {
		text += c.Problem()
	}
	return text
}

func values(t *testing.T, conn *sqlite.Conn, sql string) string {
	t.Helper()
	rows, err := model.QueryAll(conn, sql, func(row *sqlite.Stmt) string { return row.ColumnText(0) })
	if err != nil {
		t.Fatalf("%s: %v", sql, err)
	}
	return strings.Join(rows, " ")
}

// Each kind of definition has a conflict in both directions, but only for a blob that it matches.
func TestConflictsOfDefinitions(t *testing.T) {
	const table = "create table t(id integer primary key, a, at default '2020-01-01'"
	for schema, want := range map[string]string{
		table + "); create index i on t(id) where a like 'k%'":                     "an index disagrees",
		table + "); create index i on t(id) where a not like 'k%'":                 "an index disagrees",
		table + "); create index i on t(date(at)) where not glob('k*', a)":         "an index disagrees",
		table + ") without rowid; create index i on t(a glob 'k*')":                "an index disagrees",
		table + ", g as (a like 'k%') unique)":                                     "an index disagrees",
		table + ", g text collate nocase as (iif(a like 'k%', 'A', 'a')) stored)":  `the stored column "g"`,
		table + ", g as (a like 'k%'))":                                            "",
		table + ", check ((a like 'k%') >= 0)); create index i on t(a)":            "",
		table + "); create index i on t(id) where cast(a as text) not like 'k%'":   "",
		table + "); create index i on t(id) where lower(a) like 'k%' or a like ''": "",
	} {
		for _, versions := range [][2]uint32{{former, uniform}, {uniform, former}, {former, former}, {uniform, uniform}} {
			for _, value := range []string{"x'6b65'", "x'7a'", "'ke'"} {
				conn := written(t, schema+"; insert into t(id, a) values (1, "+value+")", versions[0], versions[1])
				got := strings.TrimPrefix(problems(t, conn), "an index may disagree with the rows")
				isAffected := want != "" && value == "x'6b65'" && versions[0] != versions[1]
				if (got != "") != isAffected || (isAffected && !strings.Contains(got, want)) {
					t.Errorf("%s with %s, versions %d: %q", schema, value, versions, got)
				}
			}
		}
	}
}

// A constraint counts only for the rows in which a blob makes the difference.
func TestViolations(t *testing.T) {
	const ignore, failing = "pragma ignore_check_constraints=on;", "create table t(a, j, check (json(j) and a like 'k%'));"
	for _, test := range []struct {
		sql      string
		by, then uint32
		want     string
	}{
		{"create table t(a check (a not like 'k%')); insert into t values (x'6b')", former, uniform, "violates"},
		{"create table t(a check (a like 'k%')); insert into t values (x'6b')", uniform, former, "violates"},
		{"create table t(a, g not null as (nullif(a like 'k%', 1))); insert into t values (x'6b')", former, uniform, "violates"},
		{ignore + "create table t(a check (a like 'k%')); insert into t values (x'6b'), ('z')", former, uniform, ""},
		{ignore + failing + "insert into t values ('k', '{')", former, uniform, ""},
		{ignore + failing + "insert into t values ('k', '{'), (x'6b', 1)", former, uniform, "malformed JSON"},
	} {
		got := problems(t, written(t, test.sql, test.by, test.then))
		if (got == "") != (test.want == "") || !strings.Contains(got, test.want) {
			t.Errorf("%s: got %q, want %q", test.sql, got, test.want)
		}
	}
}

// After a repair, a copy has what plain SQLite computes for all its rows with a cast, and no trigger has fired.
func TestRepair(t *testing.T) {
	const schema = `create table t(id integer primary key, a, g as ({a} like 'k%') stored, h as (g + 1) stored);
		create index by_h on t(h); create index part on t(id) where {a} not like 'k%';
		create unique index fits on t(id) where {a} like 'k%';
		create table log(n); create trigger r after update on t begin insert into log values (1); end;
		insert into t(a) values (x'6b'), (x'6b'), ('k'), ('z'), (x'7a');`
	operand := regexp.MustCompile(`\{a\}`)
	truth := written(t, operand.ReplaceAllString(schema, "cast(a as text)"), former, former)
	conn := written(t, operand.ReplaceAllString(schema, "a")+"create unique index collides on t(a) where a like 'k%'",
		former, uniform)
	warnings, err := Repair(conn)
	if err != nil || len(warnings) != 2 || !strings.HasSuffix(warnings[1], "collides on t(a) where a like 'k%'") {
		t.Fatalf("got %q, %v", warnings, err)
	}
	for _, query := range []string{
		"select id || quote(a) || g || h from t", "select id from t indexed by by_h where h = 2", "select count(*) from log",
		"select name from sqlite_schema order by name", "pragma integrity_check",
	} {
		if got, want := values(t, conn, query), values(t, truth, query); got != want {
			t.Errorf("%s: got %s, want %s", query, got, want)
		}
	}
	if got := problems(t, conn); got != "" {
		t.Errorf("afterwards %s", got)
	}
}

// A constraint that would replace a row ends the repair instead.
func TestRepairDeletesNoRow(t *testing.T) {
	for _, kind := range []string{"stored", "virtual"} {
		conn := written(t, "create table t(a, g as (nullif(a like 'k%', 0)) "+kind+" unique on conflict replace);"+
			"insert into t values (x'6b'), (x'6b')", former, uniform)
		_, err := Repair(conn)
		if !errors.Is(err, model.ErrNotRestorable) || !strings.Contains(fmt.Sprint(err), "upgrade --back") {
			t.Errorf("%s: %v", kind, err)
		}
	}
}

// A virtual column counts if it fails with the other meaning, or if something stored relies on its value.
func TestVirtualColumns(t *testing.T) {
	const kind = "kind as (iif(a like 'k%', 'new', 'old'))"
	for schema, want := range map[string]string{
		"create table t(a any, g integer as (iif(a like 'k%', 'no', 1))) strict":                "an expression fails",
		"create table t(a, " + kind + " references kinds)":                                      "its foreign key",
		"create table t(a, " + kind + "); create virtual table f using fts5(kind, content='t')": "its FTS5 index",
		"create table t(a, " + kind + "); create virtual table f using fts5(a, content=t)":      "",
		"create table t(a references kinds, " + kind + ")":                                      "",
	} {
		got := problems(t, written(t, schema+"; insert into t(a) values (x'6b')", former, uniform))
		if (got == "") != (want == "") || !strings.Contains(got, want) {
			t.Errorf("%s: got %q, want %q", schema, got, want)
		}
		if got := problems(t, written(t, schema+"; insert into t(a) values (x'7a')", former, uniform)); got != "" {
			t.Errorf("%s without a match: %s", schema, got)
		}
	}
}

// The remedy converts a column only if the blob has come from it, and it has no binary data, numbers or keys.
func TestTextColumn(t *testing.T) {
	const table = "create table t(a, b); create index i on t(a) where a like 'k%';"
	for sql, want := range map[string]string{
		"create index j on t(a) where b collate nocase like 'k%'; insert into t values ('z', x'6b')":                     "b",
		"insert into t values (x'6b', 1), (cast('007' as blob), 1)":                                                      "",
		"insert into t values (x'6b', x'6b')":                                                                            "a",
		"create index j on t(b) where substr(a, 2) like 'k%'; insert into t values (x'7a6b', x'6b')":                     "",
		"create index j on t(a) where substr(a, 2) like 'k%'; insert into t values (x'7a6b', x'6b')":                     "",
		"create table c(k references t(a)); insert into t values (x'6b', 1)":                                             "",
		"create table c(k references t(b)); insert into t values (x'6b', 1)":                                             "a",
		"alter table t add k references p; create index j on t(a) where k like 'k%'; insert into t values (1, 1, x'6b')": "",
		"insert into t values (x'6b', x'ff')":                                                                            "a",
		"insert into t values (x'6b', 1), (x'ff', 1)":                                                                    "",
		"create index j on t(a) where substr(b, 2) like 'k%'; insert into t values (1, x'7a6b')":                         "",
	} {
		conflicts, err := Conflicts(written(t, table+sql, former, uniform))
		if err != nil || len(conflicts) != 1 || conflicts[0].TextColumn != want {
			t.Errorf("%s: got %+v, %v, want %q", sql, conflicts, err, want)
		}
	}
}

// The remedy changes no generated column on which another table relies.
func TestTextColumnBehindGeneratedOne(t *testing.T) {
	for _, kind := range []string{"stored", "virtual"} {
		table := "create table t(id integer primary key, a, g as (a) " + kind + " unique); create index i on t(id) where g like 'k%';"
		for other, want := range map[string]string{
			"create table c(k references t(G) on update set null)": "",
			"create table c(k references t)":                       "a",
			"create virtual table f using fts5(g, content=t)":      "",
		} {
			conflicts, err := Conflicts(written(t, table+other+"; insert into t(a) values (x'6b')", former, uniform))
			if err != nil || len(conflicts) != 1 || conflicts[0].TextColumn != want {
				t.Errorf("%s, %s: got %+v, %v, want %q", kind, other, conflicts, err, want)
			}
		}
	}
	const implicit = "create table t(a primary key); create index i on t(a) where a like 'k%'; create table c(k references t);"
	conflicts, err := Conflicts(written(t, implicit+"insert into t values (x'6b')", former, uniform))
	if err != nil || len(conflicts) != 1 || conflicts[0].TextColumn != "" {
		t.Errorf("a primary key with a child: got %+v, %v", conflicts, err)
	}
}

func TestRepairRebuildsSearch(t *testing.T) {
	for _, kind := range []string{"stored", "virtual"} {
		conn := written(t, "create table t(a, g as (iif(a like 'k%', 'new', 'old')) "+kind+"); insert into t values (x'6b');"+
			"create virtual table f using fts5(g, content=t); insert into f(f) values ('rebuild')", former, uniform)
		warnings, err := Repair(conn)
		if got := values(t, conn, "select count(*) from f('new') union all select count(*) from f('old')"); got != "1 0" {
			t.Errorf("%s: the search finds %s rows after %q, %v", kind, got, warnings, err)
		}
	}
}
