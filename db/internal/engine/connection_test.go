package engine

import (
	"context"
	"errors"
	"testing"

	"github.com/rsqld/rsqld/db/internal/engine/model"
)

const family = "create table parent(id integer primary key); create table child(p references parent on delete restrict); " +
	"insert into parent values(1); insert into child values(1)"

// A statement that was compiled under PRAGMA defer_foreign_keys behaves as in plain SQLite afterwards, however its transaction
// has ended, and in every execution version.
func TestDeferredKeysLeaveNoProgram(t *testing.T) {
	t.Parallel()
	const pragma, content = "pragma defer_foreign_keys=on", "select (select count(*) from parent) || (select count(*) from child)"
	for name, abandon := range map[string]func(l *log, e *Engine, text string){
		"rollback": func(l *log, e *Engine, text string) {
			x := l.begin(e)
			x.must(pragma + ";" + text)
			x.Kill(context.Canceled)
		},
		"failed commit": func(l *log, e *Engine, text string) {
			x := l.begin(e)
			x.must(pragma + ";" + text)
			if _, err := x.Finish(t.Context()); err == nil {
				t.Errorf("%s is committed", text)
			}
			x.Kill(context.Canceled)
		},
		"aborting entry": func(l *log, e *Engine, text string) {
			l.run(e, pragma, text, "insert or rollback into parent values(2), (2)")
		},
	} {
		for _, text := range []string{"insert into child values(99)", "delete from parent"} {
			for version := uint32(model.BuiltinVersion); version <= model.NewestVersion; version++ {
				l, e := openAt(t, version)
				l.must(e, family)
				abandon(l, e, text)
				r := l.run(e, text)
				if got, want := rowsOf(t, e, content), plainValue(t, family, text, content); r.Err == nil || got != want {
					t.Errorf("version %d, after a %s: %s returns %v and leaves %s, want %s", version, name, text, r.Err, got, want)
				}
			}
		}
	}
}

// A PRAGMA that is no step of its transaction has no effect, neither there nor on the transaction of another session.
func TestUnrecordedPragma(t *testing.T) {
	t.Parallel()
	for _, text := range []string{
		"explain pragma defer_foreign_keys=on", "explain query plan pragma defer_foreign_keys=on", "pragma defer_foreign_keys=on garbage",
	} {
		l, e := openAt(t, model.NewestVersion)
		l.must(e, family)
		first, second := l.beginConcurrent(e), l.beginConcurrent(e)
		_, _ = first.try(text)                    // one of them fails
		l.must(e, "insert into parent values(2)") // first must be repeated
		for _, x := range []*interactive{first, second, first} {
			if _, err := x.try("insert into child values(99)"); err == nil || errors.Is(err, model.ErrTransactionOver) {
				t.Errorf("after %s, an insert without a parent returns %v", text, err)
			}
		}
	}
}

// SQLite counts the EXPLAIN of a write as running until it is reset. That must not stop the entry.
func TestExplainAfterVirtualWrite(t *testing.T) {
	t.Parallel()
	for version := uint32(model.BuiltinVersion); version <= model.NewestVersion; version++ {
		l, e := openAt(t, version)
		l.must(e, "create virtual table f using fts5(a)")
		l.must(e, "insert into f values('word'); explain query plan analyze")
		if got := rowsOf(t, e, "select a from f('word')"); got != "word" {
			t.Errorf("version %d finds %q", version, got)
		}
	}
}

// SQLite raises its estimate of a small table when it compiles CREATE INDEX. If that remained, PRAGMA optimize would take
// the table for one that has shrunk, and analyze it only on the node that has compiled the statement.
func TestIndexThatIsOnlyCompiled(t *testing.T) {
	t.Parallel()
	const (
		analyzed = "create table Small(a unique); insert into small values (1), (2); analyze; insert into small values (3)"
		create   = "create index i on SMALL(a)"
		before   = "2 1"
	)
	optimized := func(l *log, e *Engine) string {
		l.must(e, "pragma optimize")
		return rowsOf(t, e, "select stat from sqlite_stat1")
	}
	for name, compile := range map[string]func(*interactive){
		"explained": func(x *interactive) { x.must("explain " + create) },
		"planned":   func(x *interactive) { x.must("explain query plan " + create) },
		"classified": func(x *interactive) {
			if _, _, err := x.Next(t.Context(), create); err != nil {
				t.Fatal(err)
			}
		},
		"malformed": func(x *interactive) {
			if _, err := x.try(create + " garbage"); err == nil {
				t.Fatal("no syntax error")
			}
		},
	} {
		for version := uint32(model.GatheredStatistics); version <= model.NewestVersion; version++ {
			l, e := openAt(t, version)
			l.must(e, analyzed)
			x := l.begin(e)
			compile(x)
			x.Kill(context.Canceled)
			if got := optimized(l, e); got != before {
				t.Errorf("%s in a transaction of version %d: the statistics are %s", name, version, got)
			}
		}
	}
	for version, want := range map[uint32]string{3: "3 1", 4: before} { // old entries keep their results
		l, e := openAt(t, version)
		l.must(e, analyzed)
		l.must(e, "explain query plan "+create)
		if got := optimized(l, e); got != want {
			t.Errorf("planned in an entry of version %d: the statistics are %s, want %s", version, got, want)
		}
	}
}
