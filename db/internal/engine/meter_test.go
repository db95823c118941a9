package engine

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/internal/command/commandpb"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/writer"
	"github.com/rsqld/rsqld/db/sqlite"
)

// sql.max_steps stops an endless write with an error that names the setting. The entry has no effect, and the other
// entries of its batch are applied. The result is the same on a replica with other batches.
func TestEndlessWriteIsTooLarge(t *testing.T) {
	t.Parallel()
	l := newLog(t)
	l.bootstrap(map[string]string{model.SettingMaxSteps: "100000"})
	l.script("create table t(a); create virtual table ft using fts5(body)")
	l.script("insert into t values(1)")
	l.script("insert into t with recursive endless(n) as (select 1 union all select n + 1 from endless) select n from endless")
	l.script("insert into t values(2)")
	l.script("insert into t with recursive endless(n) as (select 1 union all select n + 1 from endless) select count(*) from endless")
	l.script("with recursive endless(n) as (select 1 union all select n + 1 from endless) select count(*) from endless")
	l.script("insert into t values(3)")
	var chains []model.Chain
	for _, size := range []int{100, 1} {
		e := openEngine(t, Config{})
		for int(e.Applied()) < len(l.entries) {
			applied := int(e.Applied())
			results, err := e.set.Apply(l.entries[applied:min(applied+size, len(l.entries))])
			if err != nil {
				t.Fatal(err)
			}
			for _, any := range results {
				r := any.(*model.Result)
				var limit *model.LimitError
				tooLarge := errors.As(r.Err, &limit) && limit.Setting == model.SettingMaxSteps && limit.Limit == 100000 && r.Code == sqlite.CodeTooBig
				if want := r.Index == 4 || r.Index == 6 || r.Index == 7; tooLarge != want {
					t.Errorf("batch size %d, entry %d: %v", size, r.Index, r.Err)
				}
			}
		}
		if got := rowsOf(t, e, "select group_concat(a) from t"); got != "1,2,3" {
			t.Errorf("rows %s", got)
		}
		chains = append(chains, e.Chain())
	}
	if chains[0] != chains[1] {
		t.Errorf("chains %v", chains)
	}
}

// The budget of steps is exhausted at the same statement, regardless of whether the statement was already prepared and
// of what FTS5 has cached. The smallest sufficient budget is also sufficient after a restart, and a smaller one is not.
func TestStepsAreCountedAlike(t *testing.T) {
	t.Parallel()
	const insert = "insert into ft(body) with recursive n(i) as (select 1 union all select i + 1 from n where i < 400) select 'word' || i from n"
	run := func(budget int64, restart bool) bool {
		e := openEngine(t, Config{})
		l := newLog(t)
		l.must(e, "create virtual table ft using fts5(body)", "create table t(a)")
		l.must(e, insert)
		l.run(e, "create table gone(a); insert into absent values(1)") // a schema change that is rolled back
		if restart {
			if err := e.Close(); err != nil {
				t.Fatal(err)
			}
			e = openEngine(t, Config{Dir: e.config.Dir})
		}
		writerOf(e).State.Limits.MaxSteps = budget
		return l.run(e, insert).Err == nil
	}
	least := int64(1000)
	for !run(least, false) {
		if least += 1000; least > 1_000_000 {
			t.Fatal("no budget is enough")
		}
	}
	if least < 3000 {
		t.Fatalf("%d steps are enough: the statement proves nothing", least)
	}
	if !run(least, true) || run(least-1000, true) {
		t.Errorf("%d steps are the least that are enough, and not so after a restart", least)
	}
}

// Statements that FTS5 executes for its own tables do not use the budget.
func TestNestedStepsDoNotCount(t *testing.T) {
	t.Parallel()
	e := openEngine(t, Config{})
	l := newLog(t)
	l.must(e, "create virtual table ft using fts5(body)",
		"insert into ft(body) with recursive n(i) as (select 1 union all select i + 1 from n where i < 3000) select 'word' || i from n")
	writerOf(e).State.Limits.MaxSteps = model.StepsPerTick
	l.must(e, "insert into ft(ft) values('rebuild')")
}

// An entry that changes more than sql.max_rows rows fails, regardless of how it changes them.
func TestMaxRows(t *testing.T) {
	t.Parallel()
	const ten = "with recursive n(i) as (select 1 union all select i + 1 from n where i < 10) select i from n"
	tests := map[string]bool{
		"insert into t " + ten:                                       true,
		"insert into w " + ten:                                       true, // WITHOUT ROWID: SQLite does not call the update hook
		"insert into t " + ten + " limit 9":                          false,
		"insert into t values(1); insert into t " + ten + " limit 9": true,
		"insert into fired " + ten + " limit 5":                      true, // a trigger inserts another row for each
		"insert into fired " + ten + " limit 4":                      false,
		"delete from many":                                           true, // without WHERE: SQLite does not call the update hook
		"delete from many where 1":                                   true,
	}
	for sql, tooLarge := range tests {
		e := openEngine(t, Config{})
		l := newLog(t)
		l.must(e, `create table t(a); create table w(a primary key) without rowid; create table fired(a); create table many(a);
			create trigger f after insert on fired begin insert into t values(new.a); end;
			insert into many `+ten)
		writerOf(e).State.Limits.MaxRows = 9
		r := l.run(e, sql)
		var limit *model.LimitError
		if errors.As(r.Err, &limit) != tooLarge || tooLarge && (limit.Setting != model.SettingMaxRows || r.Extended != sqlite.CodeTooBig) {
			t.Errorf("%q: %v, want too large: %t", sql, r.Err, tooLarge)
		}
	}
}

// An exhausted AUTOINCREMENT sequence is a deterministic error, even if it ends the transaction of a batch. It has the
// same code as a full disk, but is distinguished from it.
func TestFullSequence(t *testing.T) {
	t.Parallel()
	e := openEngine(t, Config{})
	l := newLog(t)
	l.must(e, "create table auto(id integer primary key autoincrement, v); insert into auto values(1, 0); create table t(a)")
	l.script("insert into t values(1)")
	l.script("update sqlite_sequence set seq = 9223372036854775807; insert into t values(0); insert into auto(v) values(1)")
	l.script("update sqlite_sequence set seq = 9223372036854775807; insert or rollback into auto(v) select 1 union select 2")
	l.script("insert into t values(2)")
	for i, r := range l.apply(e) {
		if want := i == 1 || i == 2; (r.Code == sqlite.CodeFull) != want || (r.Err != nil) != want {
			t.Errorf("entry %d: %v", r.Index, r.Err)
		}
	}
	if got := rowsOf(t, e, "select (select group_concat(a) from t), (select seq from sqlite_sequence)"); got != "1,2|1" {
		t.Errorf("rows %s", got)
	}
	if r := l.run(e, "insert into t(rowid) values(9223372036854775807)"); r.Err == nil || !errors.As(r.Err, new(*model.VetoError)) {
		t.Errorf("rowid %d: %v", int64(math.MaxInt64), r.Err)
	}
}

// The meter visits a bounded number of registers for each row and callback. Version 3 visits all, because its results
// depend on them.
func TestMeterIsLinear(t *testing.T) {
	t.Parallel()
	const rows = 900
	sql := "insert into t values(0, 0)" + strings.Repeat(", (abs(1), vector('[1]'))", rows)
	for version, linear := range map[uint32]bool{3: false, model.NewestVersion: true} {
		l, e := openAt(t, version)
		l.budget = model.UnlimitedBudget()
		l.must(e, "create table t(a, b)", sql)
		if visited := writerOf(e).VisitedRegisters(); visited <= 2*rows*writer.RegistersPerCount != linear {
			t.Errorf("version %d visits %d registers", version, visited)
		}
	}
}

// Large values also make a script heavy if its registers are measured only for some rows.
func TestSampledValuesCount(t *testing.T) {
	t.Parallel()
	l, e := openAt(t, model.NewestVersion)
	l.must(e, "create table t(a); create table wide(a"+numberedCopies(600, ", c#")+")",
		"insert into t values(1)"+strings.Repeat(", (1)", 39))
	writerOf(e).State.Limits.Light.Bytes = 1 << 20
	if r := l.run(e, "insert into wide(a) select zeroblob(50000 + a) from t"); !errors.Is(r.Err, model.ErrHeavy) {
		t.Errorf("got %v", r.Err)
	}
}

// An endless view that FTS5 reads ends with the context of a read, a trial and a transaction, and at a limit.
func TestEndlessContent(t *testing.T) {
	t.Parallel()
	const rebuild = "insert into f(f) values('rebuild')"
	open := func(maxSteps int64) (*Engine, *log) {
		e, l := openWithTable(t, map[string]string{model.SettingMaxSteps: fmt.Sprint(maxSteps)})
		l.must(e, `create view v as with recursive n(i) as (select 1 union all select i from n)
			select 1 id, sum(i) a from n;
			create virtual table f using fts5(a, content=v, content_rowid=id)`)
		return e, l
	}
	c := &commandpb.Command{Body: &commandpb.Command_Script{Script: new(commandpb.Script)}}
	c.GetScript().Statements = append(c.GetScript().Statements, withArguments(rebuild))
	e, _ := open(10_000)
	if trial, err := e.Try(t.Context(), c); err != nil || !errors.As(trial.Result.Err, new(*model.LimitError)) {
		t.Errorf("the trial returns %+v, %v", trial, err)
	}
	e, l := open(1 << 60)
	inTransaction := func(ctx context.Context, sql string) error {
		x, args := l.begin(e), model.NewArguments(withArguments(sql))
		defer x.Kill(context.Canceled)
		_, _, err := x.Run(ctx, x.stamp(), sql, &args)
		return err
	}
	for name, run := range map[string]func(context.Context) error{
		"read": func(ctx context.Context) error {
			_, err := e.Query(ctx, e.NewSessionValues(), "select * from f", nil, new(rows))
			return err
		},
		"trial":                  func(ctx context.Context) error { _, err := e.Try(ctx, c); return err },
		"read of a transaction":  func(ctx context.Context) error { return inTransaction(ctx, "select * from f") },
		"write of a transaction": func(ctx context.Context) error { return inTransaction(ctx, rebuild) },
	} {
		ctx, cancel := context.WithTimeout(t.Context(), 30*time.Millisecond)
		if err := run(ctx); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("%s: %v", name, err)
		}
		cancel()
	}
	l.must(e, "delete from t")
}
