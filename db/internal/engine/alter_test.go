package engine

import (
	"errors"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/sqlite"
)

// An index whose expression gets another meaning is rebuilt. Version 3 leaves it wrong, as its logs require.
func TestAlterRebuildsIndex(t *testing.T) {
	t.Parallel()
	for _, test := range []struct{ columns, index, alter string }{
		{"a", `("email")`, `add column "email" text`},
		{"a", `(lower("EMAIL"))`, `add email default 'X'`},
		{"a", `(a) where "deleted_at" is null`, `add column [deleted_at]`},
		{"a", `(a + true)`, `add column 'true' default 7`},
		{"a, b", `(a + true)`, `rename b to "true"`},
		{`a, "true" default 0`, `(a) where true`, `drop column "true"`},
	} {
		for version, intact := range map[uint32]bool{3: false, model.NewestVersion: true} {
			l, e := openAt(t, version)
			l.must(e, "create table t("+test.columns+"); insert into t(a) values(1); create index i on t"+test.index)
			l.must(e, "alter table main.t "+test.alter)
			if got := rowsOf(t, e, "pragma integrity_check"); (got == "ok") != intact {
				t.Errorf("version %d, %+v: integrity_check returns %s", version, test, got)
			}
		}
	}
}

// The ALTER fails and changes nothing if the index cannot be rebuilt.
func TestAlterCannotRebuild(t *testing.T) {
	t.Parallel()
	l, e := openAt(t, model.NewestVersion)
	l.must(e, `create table t(a); create unique index i on t(a) where "gone" is null; insert into t values(1), (1)`)
	if r := l.run(e, "alter table t add gone"); r.Code != sqlite.CodeConstraint {
		t.Errorf("the entry returns %v", r.Err)
	}
	if _, err := l.begin(e).try("alter table t add gone"); !errors.Is(err, model.ErrTransactionOver) {
		t.Errorf("in a transaction it returns %v", err)
	}
	if got := rowsOf(t, e, "select *, (select * from pragma_integrity_check) from t"); got != "1|ok 1|ok" {
		t.Errorf("the table has %s", got)
	}
}

// A CHECK or a generated column keeps its meaning: the ALTER is refused until the remedy in its error was used.
func TestAlterKeepsExpressions(t *testing.T) {
	t.Parallel()
	for _, columns := range []string{`a check(a in ("new", "done"))`, `a, b as (a = "done") stored`, `a, b as (a = "done"), unique(b)`} {
		l, e := openAt(t, model.NewestVersion)
		l.must(e, "create table t("+columns+"); insert into t(a) values('done')")
		x := l.begin(e)
		if _, err := x.try("alter table t add column done"); err == nil || x.Err() != nil || !strings.Contains(err.Error(), "RENAME c TO c") {
			t.Errorf("%s: the ALTER returns %v, and its transaction has the error %v", columns, err, x.Err())
		}
		x.must("alter table t rename a to a; alter table t add column done")
		x.finish()
		l.must(e, "update t set a = 'done', done = 'other'")
		if got := rowsOf(t, e, "select done, (select * from pragma_integrity_check) from t"); got != "other|ok" {
			t.Errorf("%s: the table has %s", columns, got)
		}
	}
	// These names are not texts.
	l, e := openAt(t, model.NewestVersion)
	l.must(e, `create table t(a default "b" check(case when "t"."a" collate "nocase" then cast("lower"(a) as "text") end is not 'b'))`)
	for _, name := range []string{"b", "t", "nocase", "lower", "text", "end"} {
		l.must(e, `alter table t add "`+name+`"`)
	}
}

// A column of a CHECK cannot get a name that means the time there, unless it is quoted.
func TestRenameToKeyword(t *testing.T) {
	t.Parallel()
	l, e := openAt(t, model.NewestVersion)
	l.must(e, "create table t(A check(A = 7), b)")
	if r := l.run(e, "alter table t rename a to Current_Date"); r.Err == nil || !strings.Contains(r.Err.Error(), "double quotes") {
		t.Errorf("the ALTER returns %v", r.Err)
	}
	l.must(e, `alter table t rename b to current_time; alter table t rename a to "current_date"; insert into t values(7, 0)`)
}

// SQLite lets ADD COLUMN store NULL in a column that forbids it. That is no damage.
func TestNullInAddedColumn(t *testing.T) {
	t.Parallel()
	l, e := openAt(t, model.NewestVersion)
	l.must(e, "create table t(a); insert into t values(1); alter table t add b not null default -null")
	b, err := e.Backup(t.Context(), func(BackupState) {})
	noError(t, err)
	if noError(t, b.Close()); len(b.Warnings) != 1 {
		t.Errorf("the warnings are %q", b.Warnings)
	}
}

// In a table with a column named false, plain SQLite adds a CHECK that its rows violate. The dump of that table does not load.
func TestCheckBesideColumnFalse(t *testing.T) {
	t.Parallel()
	for _, add := range []string{"alter table t add check(a < 5)", "alter table main.T add constraint small check(a < 5)"} {
		l, e := openAt(t, model.NewestVersion)
		l.must(e, "create table t(a, [False]); insert into t(a) values (5)")
		for _, step := range []struct{ text, want string }{
			{add, "rename the column"},
			{"alter table t rename [false] to b; " + add, "constraint failed"},
		} {
			l.script(step.text)
			if err := l.one(e).Err; err == nil || !strings.Contains(err.Error(), step.want) {
				t.Errorf("%s: got %v, want %q", step.text, err, step.want)
			}
		}
		l.must(e, "delete from t; alter table t rename [false] to b; "+add+"; alter table t rename b to [false]")

		l, e = openAt(t, 3) // old entries keep their results
		l.must(e, "create table t(a, false); insert into t(a) values (5)", add)
	}
}

// SQLite lets ALTER TABLE add an expression that fails for a stored row. That prevents no backup.
func TestAddedExpressionThatFails(t *testing.T) {
	t.Parallel()
	for add, want := range map[string]string{"check(a > date('now'))": "date() in a CHECK", "b text as (a ->> 'b')": "malformed JSON"} {
		l, e := openAt(t, model.NewestVersion)
		l.must(e, "create table t(a unique); insert into t values('x'); alter table t add "+add)
		b, err := e.Backup(t.Context(), func(BackupState) {})
		noError(t, err)
		if noError(t, b.Close()); len(b.Warnings) != 1 || !strings.Contains(b.Warnings[0], want) {
			t.Errorf("%s: the warnings are %q", add, b.Warnings)
		}
		noError(t, checkFiles(copyFiles(t, e).Dir))
	}
}
