package engine

import (
	"errors"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/sqlite"
)

// openMemory returns a connection without the engine.
func openMemory(t *testing.T) *sqlite.Conn {
	conn, err := sqlite.Open(":memory:", sqlite.Options{Create: true})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := conn.Close(); err != nil {
			t.Error(err)
		}
	})
	return conn
}

func firstColumn(conn *sqlite.Conn, sql string) (string, error) {
	list, err := model.QueryAll(conn, sql, func(s *sqlite.Stmt) string { return s.ColumnText(0) })
	return strings.Join(list, " "), err
}

// The table of a PRAGMA has its rows, and has some if it has in plain SQLite.
func TestPragmaTables(t *testing.T) {
	t.Parallel()
	l, e := openAt(t, model.NewestVersion)
	plain, x := openMemory(t), l.begin(e)
	defer x.Kill(errors.New("the test has ended"))
	for name := range strings.FieldsSeq(rowsOf(t, e, "pragma pragma_list")) {
		query := "select * from pragma_" + name
		truth, err := firstColumn(plain, query)
		if err != nil {
			if _, got := x.try(query); got == nil {
				t.Errorf("%s succeeds, want %v", query, err)
			}
			continue
		}
		for _, ask := range []func(string) string{
			func(sql string) string { return rowsOf(t, e, sql) }, func(sql string) string { return x.must(sql) },
		} {
			if got, want := ask(query), ask("pragma "+name); got != want || (got == "") != (truth == "") {
				t.Errorf("%s: got %.80q, the pragma has %.80q, and SQLite %.80q", query, got, want, truth)
			}
		}
	}
	const join = `select count(*), cache_size from pragma_module_list a, PRAGMA_Module_List b, pragma_cache_size('main')
		where a.name like ?`
	if got := rowsOf(t, e, join, text("rtree%")); got != "8|-2000" {
		t.Errorf("a join has %s", got)
	}
}

// Up to version 4, these statements succeed without their effect.
func TestStatementsWithoutEffect(t *testing.T) {
	t.Parallel()
	for version, noticed := range map[uint32]bool{4: false, 5: true} {
		l, e := openAt(t, version)
		l.must(e, "create table t(a); create table seen(a)",
			"create trigger main.m after delete on t begin select 1; end")
		const body = " after insert on t begin insert into seen values(new.a); end"
		for _, sql := range []string{
			"create trigger temp.r" + body, `create trigger if not exists "TEMP".r` + body,
			"pragma temp.user_version=1", "pragma TEMP.application_id=1",
		} {
			if _, refused := errors.AsType[*model.PolicyError](l.run(e, sql).Err); refused != noticed {
				t.Errorf("version %d: %s: refused is %t", version, sql, refused)
			}
		}
		l.must(e, "create trigger temp.r"+body, "insert into t values(1)")
		if got := rowsOf(t, e, "select a from seen"); got != "1" {
			t.Errorf("version %d: the trigger has written %q", version, got)
		}
		if v := l.must(e, "pragma defer_foreign_keys=on").Session; (v != nil && v.DeferForeignKeys) != noticed {
			t.Errorf("version %d: the session has %v", version, v)
		}
		if n := l.must(e, "pragma cache_spill").Statements[0].RowCount; (n == 1) != noticed {
			t.Errorf("version %d: cache_spill has %d rows", version, n)
		}
	}
}
