package engine

import (
	"slices"
	"testing"

	"github.com/rsqld/rsqld/db/internal/engine/model"
)

// Only OR FAIL and RAISE(FAIL) keep changes. SQLite counts the changes of triggers also if it undoes them.
func TestPartial(t *testing.T) {
	t.Parallel()
	e := openEngine(t, Config{})
	l := newLog(t)
	l.bootstrap(nil)
	l.script("create table t(a unique); create table changes(a); create trigger t_insert before insert on t begin insert into changes values(new.a); end")
	l.script("create table f_docsize(a)")
	l.apply(e)
	for sql, want := range map[string]bool{
		"insert into t values(1), (1)":                   false,
		"create virtual table f using fts5(a)":           false,
		"insert or fail into t values(2), (2)":           true,
		"select 1; insert or fail into t values(3), (3)": false,
	} {
		if r := l.run(e, sql); r.Err == nil || r.Partial != want {
			t.Errorf("%s: %v, partial: %t, want %t", sql, r.Err, r.Partial, want)
		}
	}
}

// An entry with one statement needs no savepoint unless the schema contains triggers or virtual tables. If it fails after
// its statement, it aborts the batch, and the other entries of the batch remain.
func TestSavepoints(t *testing.T) {
	t.Parallel()
	e := openEngine(t, Config{})
	l := newLog(t)
	l.session = &model.SessionValues{ForeignKeys: true}
	l.must(e, "create table p(id integer primary key); create table c(id integer primary key, p references p deferrable initially deferred)")
	first := len(l.entries)
	l.script("insert into p values(1)")
	l.script("insert into c values(1, 1)")
	l.script("insert into c values(2, 2)") // the foreign key is checked at the end
	l.statement("insert into p values(3)", integer(3))
	l.script("insert or fail into c values(4, 1), (1, 1)")
	l.script("insert into c values(5, 1)")
	var failed []bool
	for len(failed) < len(l.entries)-first {
		for _, r := range l.apply(e) {
			failed = append(failed, r.Err != nil)
		}
	}
	if want := []bool{false, false, true, true, true, false}; !slices.Equal(failed, want) {
		t.Errorf("failed: %v, want %v", failed, want)
	}
	if got := rowsOf(t, e, "select id from p union all select id from c"); got != "1 1 4 5" {
		t.Errorf("the tables contain %q", got)
	}
	for _, test := range []struct {
		sql  string
		want bool
	}{
		{"insert into p values(10)", false},
		{"insert into p values(11); insert into p values(12)", true},
		{"create view v as select 1", true},
		{"create trigger deleted after delete on p begin select raise(fail, 'no'); end", true},
		{"insert into p values(13)", true},
		{"drop trigger deleted", true},
		{"insert into p values(14)", false},
		{"create virtual table f using fts5(a)", true},
		{"insert into p values(15)", true},
	} {
		if l.must(e, test.sql); writerOf(e).UsedSavepoint() != test.want {
			t.Errorf("%s: savepoint is %t", test.sql, writerOf(e).UsedSavepoint())
		}
	}
}
