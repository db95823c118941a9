package engine

import (
	"fmt"
	"testing"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/sqlite"
)

const (
	optimizedSchema = `create table status(local, author); create index by_local on status(local); create index by_author on status(author);
		create table "odd. name"(a unique); insert into "odd. name" values (1), (2); create virtual table f using fts5(a)`
	optimizedRows = "with recursive c(i) as (select 1 union all select i+1 from c where i < %d) insert into status select 1, i / 3 from c"
)

// PRAGMA optimize gathers the statistics that it gathers in plain SQLite if it examines all tables, and only when they are due.
func TestOptimize(t *testing.T) {
	t.Parallel()
	const statistics = "select group_concat(tbl || ' ' || idx || ' ' || stat, ', ' order by tbl, idx) from sqlite_stat1"
	for argument, plainArgument := range map[string]string{"": "=0x1fffe", "=0x10002": "=0x10002", "(2)": "=0x10002"} {
		plain, err := sqlite.Open(":memory:", sqlite.Options{Create: true})
		if err != nil {
			t.Fatal(err)
		}
		l, e := openAt(t, 3)
		for i, change := range []string{optimizedSchema + ";" + fmt.Sprintf(optimizedRows, 100), fmt.Sprintf(optimizedRows, 100), fmt.Sprintf(optimizedRows, 3000), "analyze"} {
			l.must(e, change)
			l.must(e, "pragma optimize"+argument)
			if err := plain.Exec(change + "; pragma optimize" + plainArgument); err != nil {
				t.Fatal(err)
			}
			want, err := model.QueryAll(plain, statistics, func(stmt *sqlite.Stmt) string { return stmt.ColumnText(0) })
			if got := rowsOf(t, e, statistics); err != nil || got != want[0] {
				t.Errorf("optimize%s after change %d:\ngot  %s\nwant %s (%v)", argument, i, got, want, err)
			}
		}
		if err := plain.Close(); err != nil {
			t.Fatal(err)
		}
		if argument == "" {
			l.mustBeEqual(t)
		}
	}
}

func TestOptimizeWithoutEffect(t *testing.T) {
	t.Parallel()
	for text, version := range map[string]uint32{"pragma optimize": 2, "pragma optimize(-1)": 3, "pragma optimize=0x10000": 3, "pragma optimize=x": 3} {
		l, e := openAt(t, version)
		l.must(e, optimizedSchema, fmt.Sprintf(optimizedRows, 100), text)
		piece, _, err := e.Next(t.Context(), text)
		if tables := rowsOf(t, e, "select count(*) from sqlite_schema where name like 'sqlite_stat%'"); err != nil || piece.Class != model.Read || tables != "0" {
			t.Errorf("%s in version %d is a %v and creates %s tables: %v", text, version, piece.Class, tables, err)
		}
	}
}

// Piece.Scans agrees with the plans that SQLite documents.
func TestScans(t *testing.T) {
	t.Parallel()
	l, e := openAt(t, 3)
	l.must(e, "create table t(id integer primary key autoincrement, indexed, other); create index i on t(indexed)")
	for text, want := range map[string]bool{
		"update t set other = 1":                                    true,
		"update t set indexed = 1 where other = 2":                  true,
		"delete from t":                                             true,
		"delete from t where other = 1":                             true,
		"insert into t(other) select other from t":                  true,
		"insert into t(other) values (1), (2) returning id":         false,
		"update t set other = 1 where id in (1, 2, 3) returning id": false,
		"delete from t where indexed = 1":                           false,
		"select * from t":                                           false,
	} {
		if piece, _, err := e.Next(t.Context(), text); err != nil || piece.Scans != want {
			t.Errorf("%s: %v, %v", text, piece.Scans, err)
		}
	}
}
