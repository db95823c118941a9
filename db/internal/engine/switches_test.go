package engine

import (
	"fmt"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/sqlite"
)

// readWith returns the rows or the error of a read in a session with switches.
func readWith(t *testing.T, e *Engine, s sqlite.Switches, sql string) string {
	var got rows
	if _, err := e.Query(t.Context(), model.SessionValues{Switches: s}, sql, nil, &got); err != nil {
		return err.Error()
	}
	return got.String()
}

// Before the rule UniformLike, sessions of both kinds take turns on the same connections. A cast to text is the truth for those that match blobs.
func TestLikeBlobs(t *testing.T) {
	t.Parallel()
	e, l := openEngine(t, Config{MaxReaders: 1}), newLog(t)
	l.bootstrap(nil)
	l.setExecution(model.Version{Number: uint32(model.UniformLike) - 1, Library: sqlite.Newest})
	l.must(e, `create table t(a text); create index b on t(a); create index n on t(a collate nocase);
		insert into t values ('ab'), (x'6162'), (x'4142'), (x''), (zeroblob(3)), (x'6125'), ('c'), (x'61ff');
		create table seen(n)`)
	for i, condition := range []string{
		"@ like 'a%'", "@ glob 'a*'", "@ not like '%b'", "@ like ''", "@ like 'a!%' escape '!'", "'ab' like @",
	} {
		count := func(value string) string {
			return "select count(*) from t where " + strings.ReplaceAll(condition, "@", value)
		}
		l.must(e, fmt.Sprintf(`create view v%d as select 1; create trigger r%[1]d instead of insert on v%[1]d
			begin delete from seen; insert into seen %s; end`, i, count("a")))
		for _, s := range []sqlite.Switches{0, sqlite.NoLikeBlobs, sqlite.LikeBlobs, sqlite.NoLikeBlobs} {
			want := rowsOf(t, e, count("cast(a as text)"))
			if s == sqlite.NoLikeBlobs {
				want = rowsOf(t, e, count("iif(typeof(a) = 'blob', 'no match', a)"))
			}
			l.session = &model.SessionValues{Switches: s}
			l.must(e, fmt.Sprintf("insert into v%d values (1)", i))
			read, written := readWith(t, e, s, count("a")), rowsOf(t, e, "select n from seen")
			if read != want || written != want {
				t.Errorf("%s with %d: a read counts %s and a trigger %s, want %s", condition, s, read, written, want)
			}
		}
	}
}

// The expressions of a table have one result for all sessions, and a statement that fails for this leaves nothing.
func TestLikeBlobsInSchema(t *testing.T) {
	t.Parallel()
	const table = "create table t(id integer primary key, a, u unique"
	const insert, update = "insert into t(a) values (x'6162')", "update t set a = x'6163', u = 5 where id = 1"
	all := []string{
		insert, update, "delete from t where id = 1", "update t set a = 'z', u = 5 where id = 1",
		"replace into t(a, u) values ('z', 1)",
	}
	for schema, refused := range map[string][]string{
		table + "); create index p on t(u) where a like 'a%'": all,
		table + "); create index x on t(a glob 'a*')":         all,
		table + ", g as (a like 'a%') stored)":                {insert, update},
		table + ", g as (a like 'a%') not null)":              {insert, update},
		table + ", check (a not like 'a%'))":                  {insert, update},
	} {
		l, e := openAt(t, uint32(model.UniformLike)-1)
		// A dump turns foreign keys off, and stores what an earlier release has accepted.
		l.must(e, "pragma foreign_keys=off;"+schema+
			"; create index first on t(u, a); insert into t(a, u) values (x'6162', 1)")
		x := l.begin(e)
		x.must("insert into t(a) values (x'7a')")
		for _, sql := range refused {
			if _, err := x.try(sql); err == nil || !strings.Contains(err.Error(), "CAST(column AS TEXT)") {
				t.Errorf("%s: %s: %v", schema, sql, err)
			}
		}
		x.finish()
		err := l.one(e).Err
		for _, sql := range refused[2:] { // only an insert may store such a row
			if l.run(e, "pragma foreign_keys=off", sql).Err == nil {
				t.Errorf("%s: %s succeeds without foreign keys", schema, sql)
			}
		}
		rowsOf(t, e, "select * from t")
		if got := rowsOf(t, e, "select *, (select count(*) from t) from pragma_integrity_check"); got != "ok|2" {
			t.Errorf("%s: %s, %v", schema, got, err)
		}
	}
}

func TestRecursiveTriggersOfSession(t *testing.T) {
	t.Parallel()
	for setting, usual := range map[string]string{"off": "0|2", "on": "1|5"} {
		e, l := openEngine(t, Config{MaxReaders: 1}), newLog(t)
		l.bootstrap(map[string]string{model.SettingRecursiveTriggers: setting})
		l.must(e, `create table t(n);
			create trigger r after insert on t when new.n < 5 begin insert into t values (new.n + 1); end`)
		for _, test := range [][2]string{{"=on", "1|5"}, {"", usual}, {"=off", "0|2"}, {"", usual}} {
			l.session = nil
			pragma := "pragma recursive_triggers" + test[0]
			l.session = l.must(e, pragma, "delete from t", "insert into t values (9)").Session
			l.must(e, "insert into t values (1)")
			const state = "select *, (select count(*) from t where n < 9) from pragma_recursive_triggers"
			if got := readWith(t, e, l.session.Switches, state); got != test[1] {
				t.Errorf("the setting %s and the pragma %q give %s, want %s", setting, test[0], got, test[1])
			}
		}
	}
}

func TestLocalTimeOfSession(t *testing.T) {
	t.Parallel()
	e, l := openEngine(t, Config{MaxReaders: 1}), newLog(t)
	l.bootstrap(nil)
	l.must(e, "create table t(a, at default (datetime('now', 'localtime')))")
	const insert = "insert into t(a) values (1)"
	if err := l.run(e, "pragma local_time=off", insert).Err; !strings.Contains(fmt.Sprint(err), "TZ=UTC") {
		t.Errorf("a default with local time: %v", err)
	}
	l.must(e, insert)
	for sql, want := range map[string][2]string{
		"select time('12:00', 'local' || 'time')": {"TZ=UTC", "12:00:00"}, "pragma local_time": {"0", "1"},
		"select time('12:00', 'utc')": {"TZ=UTC", "12:00:00"}, "select time('12:00')": {"12:00:00", "12:00:00"},
	} {
		off, on := readWith(t, e, sqlite.NoLocalTime, sql), readWith(t, e, 0, sql)
		if !strings.Contains(off, want[0]) || on != want[1] {
			t.Errorf("%s gives %q and %q, want %q", sql, off, on, want)
		}
	}
}

// The error is the result of an entry, so its text changes only with the execution version.
func TestLocalTimeErrorOfVersion(t *testing.T) {
	t.Parallel()
	for version, want := range map[uint32]string{
		10: "but this program has another time zone (PRAGMA local_time=off): run it with TZ=UTC, or convert times in the program",
		11: "run both with TZ=UTC, accept UTC with PRAGMA local_time=on, or convert times in the program",
	} {
		l, e := openAt(t, version)
		err := l.run(e, "pragma local_time=off", "create table t as select time('12:00', 'utc')").Err
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("version %d: %v", version, err)
		}
	}
}

// A search for a prefix keeps its index under like_blobs, and finds blobs when there are some.
func TestLikeBlobsUsesIndex(t *testing.T) {
	t.Parallel()
	l, e := openAt(t, model.NewestVersion)
	l.must(e, "create table t(a text primary key); insert into t values ('ab'), ('c')")
	const plan = "explain query plan select a from t where a glob 'a*'"
	if got, want := readWith(t, e, sqlite.LikeBlobs, plan), readWith(t, e, 0, plan); got != want {
		t.Errorf("the plan is %s instead of %s", got, want)
	}
	l.session = &model.SessionValues{Switches: sqlite.LikeBlobs}
	for _, value := range []string{"'ac'", "x'6162'", "'ad'"} {
		l.must(e, "insert into t values ("+value+")")
		l.must(e, "delete from t where a glob 'a*'")
		if got := rowsOf(t, e, "select a from t"); got != rowsOf(t, e, "select 'c'") {
			t.Errorf("after %s, the rows are %s", value, got)
		}
	}
}
