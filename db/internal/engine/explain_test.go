package engine

import (
	"testing"

	"github.com/rsqld/rsqld/db/internal/engine/model"
)

// EXPLAIN has no effect on the later statements of its entry. Old entries keep the effects that it has in SQLite.
func TestExplainInEntry(t *testing.T) {
	t.Parallel()
	const (
		orphan = "insert into child values(99); delete from child"
		rename = "create view v as select * from seen; alter table seen rename to new; alter table new rename to old;" +
			"drop table old; create table seen(n); insert into seen select sql like '%old%' from sqlite_schema " +
			"where name = 'v'"
	)
	for _, c := range []struct{ explained, then, old, now string }{
		{"pragma foreign_keys=off", orphan, "", "failed"},
		{"pragma defer_foreign_keys=on", orphan, "", "failed"},
		{"pragma legacy_alter_table=on", rename, "0", "1"},
		{"pragma like_blobs=on", "insert into seen values(x'61' like 'a')", "1", "0"},
		{"delete from parent", "insert into seen values(changes())", "0", "2"},
	} {
		last := uint32(model.HarmlessExplain) - 1
		for version, want := range map[uint32]string{last: c.old, last + 1: c.now} {
			l, e := openAt(t, version)
			l.must(e, family+"; create table seen(n)")
			const before = "pragma like_blobs=off; insert into parent values(70), (71);"
			got := "failed"
			if r := l.run(e, before+"explain query plan "+c.explained+";"+c.then); r.Err == nil {
				got = rowsOf(t, e, "select n from seen")
			}
			if got != want {
				t.Errorf("version %d after the EXPLAIN of %s: %q, want %q", version, c.explained, got, want)
			}
		}
	}
}

// The leader decides what a transaction records, so its EXPLAIN has no effect in old execution versions either.
func TestExplainInTransaction(t *testing.T) {
	t.Parallel()
	for version := uint32(model.HarmlessExplain) - 1; version <= model.NewestVersion; version++ {
		l, e := openAt(t, version)
		l.must(e, "create table t(a); create view v as select a from t")
		x := l.begin(e)
		x.must("explain query plan pragma legacy_alter_table=on")
		x.must("alter table t rename to u")
		if _, err := x.try("select a from v"); err != nil {
			t.Errorf("version %d has not renamed the table in the view: %v", version, err)
		}
	}
}
