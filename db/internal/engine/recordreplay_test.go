package engine

import (
	"fmt"
	"testing"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/sqlite"
)

// The tables of SQLite and of virtual tables have no events from version 5 on.
func TestChangesOfOwnTables(t *testing.T) {
	t.Parallel()
	const fts = "create virtual table f using fts5(a)"
	for _, test := range []struct {
		schema, sql string
		inVersion4  bool
	}{
		{"select 1", "analyze", true},
		{"create table t(a)", "analyze sqlite_schema", true},
		{fts, "insert into f(f, rank) values('rank', 'bm25(10.0)')", true},
		{fts, "insert into f(f, rank) values('automerge', 8)", true},
		{"create table t(a unique); insert into t values(1)", "pragma optimize; reindex", false},
	} {
		for version, want := range map[uint32]bool{4: test.inVersion4, 5: false} {
			e, l := openEngine(t, Config{}), newLog(t)
			l.bootstrap(map[string]string{model.SettingKeepChanges: "1h"})
			for v := uint32(model.NewestVersion - 1); v >= 4; v-- {
				l.setExecution(model.Version{Number: v, Library: sqlite.Newest})
			}
			l.must(e, test.schema)
			l.setExecution(model.Version{Number: version, Library: sqlite.Newest})
			if got := eventText(recorded(t, e, l.must(e, test.sql).Index)); (got != "") != want {
				t.Errorf("version %d: %s has the events %q", version, test.sql, got)
			}
		}
	}
}

// Plain SQLite gets the same schema from the events, whichever pragmas the session had.
func TestChangesOfRenames(t *testing.T) {
	t.Parallel()
	for pragmas := range 4 {
		e, l := openEngine(t, Config{}), newLog(t)
		l.bootstrap(map[string]string{model.SettingKeepChanges: "1h"})
		l.must(e, "create table p(a primary key, b); create table c(a references p); create view v as select a from p")
		l.must(e, fmt.Sprintf("pragma foreign_keys=%d; pragma legacy_alter_table=%d", pragmas&1, pragmas>>1),
			`alter table main."p" rename to old; create table p(a primary key); alter table old rename b to d`)
		l.must(e, "alter table p rename to q")
		const query = "select sql from sqlite_schema where sql not null order by name"
		plain := openMemory(t)
		applyEvents(t, plain, recorded(t, e, 2))
		got, err := firstColumn(plain, query)
		if want := rowsOf(t, e, query); err != nil || got != want {
			t.Errorf("pragmas %02b: %v\n got %s\nwant %s", pragmas, err, got, want)
		}
	}
}
