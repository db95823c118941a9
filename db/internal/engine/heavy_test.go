package engine

import (
	"context"
	"errors"
	"fmt"
	"os"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/internal/command/commandpb"
	"github.com/rsqld/rsqld/db/internal/engine/files"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/writer"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// numbers is a statement's source of so many rows.
func numbersTo(n int) string {
	return fmt.Sprintf("with recursive n(i) as (select 1 union all select i + 1 from n where i < %d)", n)
}

// A script that exceeds a part of its budget is heavy, has changed nothing, and leaves its number to the next attempt. One that does
// not is an ordinary one.
func TestBudget(t *testing.T) {
	t.Parallel()
	light := map[string]string{model.SettingLightSteps: "100000", model.SettingLightRows: "50", model.SettingLightBytes: "2000000"}
	tests := map[string]bool{
		"insert into t values(1)":                                                                                  false,
		"insert into t " + numbersTo(50) + " select i from n":                                                      false,
		"insert into t " + numbersTo(51) + " select i from n":                                                      true,
		"insert into w " + numbersTo(51) + " select i from n":                                                      true, // no update hook
		"delete from many":                                                                                         true,
		"insert into t " + numbersTo(100_000) + " select max(i) from n":                                            true,
		"insert into t select 1 from (" + numbersTo(100_000) + " select 1 from n)":                                 true,
		"insert into t values(zeroblob(1500000))":                                                                  false,
		"insert into t values(zeroblob(1500000)), (zeroblob(1500000))":                                             true,
		"insert into w values(zeroblob(900000)); insert into w values(randomblob(900000))":                         false, // bounded by the next
		"insert into t select max(0" + strings.Repeat(", length(hex(randomblob(100000)))", 300) + ")":              true,  // in one step
		"insert into t select max(0" + strings.Repeat(", length(hex(randomblob(10)))", 300) + ")":                  false,
		"insert into t select max(0" + strings.Repeat(", length(hex(randomblob(10)))", 400) + ")":                  true,
		"insert into w " + numbersTo(40) + " select randomblob(1000000) from n":                                    true,
		"insert into t " + numbersTo(900) + " select max(length(hex(randomblob(1000000)))) from n":                 true, // long, in few steps
		"insert into t values(0)" + strings.Repeat("; update t set a = 0 where rowid = 9", 200):                    true,
		"insert into ft(body) " + numbersTo(10) + " select 'word' || i from n":                                     false,
		"insert into ft(body) " + numbersTo(40) + " select 'word' || i from n":                                     true, // rows behind it count too
		"insert into t " + numbersTo(20) + " select 1 from n; insert into t " + numbersTo(20) + " select 1 from n": false,
	}
	for sql, heavy := range tests {
		e := openEngine(t, Config{})
		l := newLog(t)
		l.bootstrap(light)
		l.script("create table t(a); create table w(a primary key) without rowid; create virtual table ft using fts5(body)")
		l.script("create table many(a)")
		l.apply(e)
		for range 2 {
			l.must(e, "insert into many "+numbersTo(40)+" select i from n")
		}
		before := rowsOf(t, e, "select count(*), max(a) from t")
		r := l.run(e, sql)
		if errors.Is(r.Err, model.ErrHeavy) != heavy || !heavy && r.Err != nil {
			t.Errorf("%.100s: %v, want heavy: %t", sql, r.Err, heavy)
		}
		if heavy && r.Session != nil {
			t.Errorf("%.100s: it is heavy and has changed the session to %+v", sql, *r.Session)
		}
		if got := rowsOf(t, e, "select count(*), max(a) from t"); heavy && got != before {
			t.Errorf("%.100s: it is heavy and has changed rows from %s to %s", sql, before, got)
		}
	}
}

// A script that exceeds its budget has no effect, also if only its last steps exceed it.
func TestBudgetAtTheEnd(t *testing.T) {
	t.Parallel()
	e := openEngine(t, Config{})
	l := newLog(t)
	l.bootstrap(nil)
	l.script("create table t(a)")
	l.apply(e)
	heavy, runs := 0, 0
	for rows := range 40 {
		sql := "insert into t select value from json_each('[0" + strings.Repeat(",1", rows) + "]')"
		for steps := int64(model.StatementSteps + len(sql)); steps < model.StatementSteps+int64(len(sql))+1000; steps += writer.StepsPerCount {
			l.budget = &commandpb.Budget{Steps: steps, Rows: 100, Bytes: 1 << 20}
			before := rowsOf(t, e, "select count(*) from t")
			r := l.run(e, sql)
			if after := rowsOf(t, e, "select count(*) from t"); r.Err != nil && after != before {
				t.Fatalf("%d rows with %d steps: %v, and the number of rows has changed from %s to %s", rows+1, steps, r.Err, before, after)
			}
			if runs++; errors.Is(r.Err, model.ErrHeavy) {
				heavy++
			}
		}
	}
	if heavy < runs/10 || heavy > runs*9/10 {
		t.Errorf("%d of %d scripts were heavy", heavy, runs)
	}
}

// A heavy result uses up no number of a session: the same write with a budget of its own is executed, and once.
func TestHeavyUsesNoNumber(t *testing.T) {
	t.Parallel()
	e := openEngine(t, Config{})
	l := newLog(t)
	l.bootstrap(map[string]string{model.SettingLightRows: "5"})
	l.must(e, "create table t(a)")
	write := func(budget *commandpb.Budget) *model.Result {
		l.command(&commandpb.Command{Session: make([]byte, 16), Seq: 7, Digest: 9, Budget: budget, Body: &commandpb.Command_Script{Script: &commandpb.Script{
			Statements: []*sqlpb.Statement{{Sql: "insert into t " + numbersTo(6) + " select i from n"}}}}})
		return l.apply(e)[0]
	}
	for range 2 {
		if r := write(nil); !errors.Is(r.Err, model.ErrHeavy) || r.Repeated {
			t.Fatalf("without a budget: %+v", r)
		}
	}
	if r := write(&commandpb.Budget{Steps: 1e6, Rows: 5, Bytes: 1e6}); !errors.Is(r.Err, model.ErrHeavy) {
		t.Errorf("with a budget of its own that is too small: %v", r.Err)
	}
	for _, repeated := range []bool{false, true} {
		if r := write(&commandpb.Budget{Steps: 1e6, Rows: 6, Bytes: 1e6}); r.Err != nil || r.Repeated != repeated || r.Statements[0].RowsAffected != 6 {
			t.Errorf("with a budget of its own: %+v, want repeated: %t", r, repeated)
		}
	}
	if got := rowsOf(t, e, "select count(*) from t"); got != "6" {
		t.Errorf("%s rows", got)
	}
}

func (l *log) try(ctx context.Context, e *Engine, texts ...string) (*writer.Trial, error) {
	s := new(commandpb.Script)
	for _, text := range texts {
		s.Statements = append(s.Statements, &sqlpb.Statement{Sql: text})
	}
	return e.Try(ctx, &commandpb.Command{Time: l.time, Seed: 5, Body: &commandpb.Command_Script{Script: s}})
}

// A trial has the result of an entry and changes nothing; the budget that it gives is enough for the entry.
func TestTry(t *testing.T) {
	t.Parallel()
	e := openEngine(t, Config{})
	l := newLog(t)
	l.bootstrap(map[string]string{model.SettingLightRows: "5"})
	l.must(e, "create table t(a, b default (random()), c default current_timestamp); create table u(k primary key, v); create virtual table ft using fts5(body)")
	l.must(e, "insert into u values(1, 2), (2, 3)")
	for _, sql := range []string{
		"insert into t(a) " + numbersTo(20_000) + " select i from n returning a % 2 = 3",
		"update t set a = a + 1, b = zeroblob(500)",
		"create index t_a on t(a)", "create table copy as select * from t; drop table t; alter table copy rename to t",
		"insert into u values(5, 5); insert into u values(1, 5)", // a violated constraint
		"insert or fail into u " + numbersTo(20) + " select iif(i < 20, i + 100, 1), i from n",
		"insert into u values(1, 5) on conflict do nothing; insert or ignore into u values(1, 1), (9, 9); delete from u where k = 2",
		"insert into ft select 'word' || a from t limit 500", "insert into ft(ft) values('rebuild')", "analyze", "delete from t", "insert into absent values(1)",
	} {
		before := rowsOf(t, e, "select (select count(*) from u), (select count(*) from sqlite_schema), (select count(*) from ft)")
		tried, err := l.try(t.Context(), e, sql)
		if err != nil {
			t.Fatalf("%q: %v", sql, err)
		}
		if after := rowsOf(t, e, "select (select count(*) from u), (select count(*) from sqlite_schema), (select count(*) from ft)"); after != before {
			t.Errorf("%q: the trial has changed %s to %s", sql, before, after)
		}
		l.command(&commandpb.Command{Budget: tried.Budget, Body: &commandpb.Command_Script{Script: &commandpb.Script{Statements: []*sqlpb.Statement{{Sql: sql}}}}})
		r := l.apply(e)[0]
		if fmt.Sprint(r.Err) != fmt.Sprint(tried.Result.Err) || len(r.Statements) != len(tried.Result.Statements) {
			t.Fatalf("%q: %v, and when it was tried: %v", sql, r.Err, tried.Result.Err)
		}
		for i, s := range r.Statements {
			if s.RowsAffected != tried.Result.Statements[i].RowsAffected || s.RowCount != tried.Result.Statements[i].RowCount {
				t.Errorf("%q: statement %d has changed %d rows, and %d when it was tried", sql, i, s.RowsAffected, tried.Result.Statements[i].RowsAffected)
			}
		}
	}
	if left, err := os.ReadDir(e.config.SnapshotDir); err != nil || len(left) != 3 { // current, 1, tmp
		t.Errorf("the trials have left %v, %v", left, err)
	}
	if left, err := os.ReadDir(e.disk.TempDir()); err != nil || len(left) != 0 {
		t.Errorf("the trials have left the temporary files %v, %v", left, err)
	}
}

// A trial ends with its context, and entries are applied meanwhile.
func TestTryIsCancelled(t *testing.T) {
	t.Parallel()
	e := openEngine(t, Config{})
	l := newLog(t)
	l.must(e, "create table t(a)")
	why := errors.New("the client has left")
	for _, sql := range []string{"insert into t " + endless + "i from n", "insert into t " + endless + "count(*) from n"} {
		ctx, cancel := context.WithCancelCause(t.Context())
		ended := make(chan error)
		go func(before log) {
			_, err := before.try(ctx, e, sql)
			ended <- err
		}(*l)
		for e.trials.Used() == 0 {
			runtime.Gosched()
		}
		l.must(e, "insert into t values(1)")
		cancel(why)
		if err := <-ended; !errors.Is(err, why) {
			t.Errorf("%q: %v", sql, err)
		}
	}
	if got := rowsOf(t, e, "select count(*) from t"); got != "2" {
		t.Errorf("%s rows", got)
	}
}

// A trial waits while others run, and ends when the engine is closed.
func TestTryWaitsAndEnds(t *testing.T) {
	t.Parallel()
	e := openEngine(t, Config{})
	l := newLog(t)
	l.must(e, "create table t(a)")
	ended := make(chan error)
	for range maxTrials {
		go func() {
			_, err := l.try(t.Context(), e, "insert into t "+endless+"count(*) from n")
			ended <- err
		}()
	}
	for e.trials.Used() < maxTrials {
		runtime.Gosched()
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := l.try(ctx, e, "insert into t values(1)"); err == nil ||
		!strings.Contains(err.Error(), "all 2 dry runs of heavy requests") {
		t.Errorf("a further trial: %v", err)
	}
	if err := e.Close(); err != nil {
		t.Error(err)
	}
	for range maxTrials {
		if err := <-ended; !errors.Is(err, model.ErrClosed) {
			t.Errorf("a trial of a closed engine: %v", err)
		}
	}
}

// The limits of the cluster and the disk of the node end a trial with an error that names them.
func TestTryIsLimited(t *testing.T) {
	t.Parallel()
	e := openEngine(t, Config{})
	l := newLog(t)
	l.bootstrap(map[string]string{model.SettingMaxSteps: "3000000", model.SettingMaxBytes: "1000000000"})
	l.must(e, "create table t(a)")
	e.disk.FreeSpace = func(string) (int64, error) { return 40 << 20, nil }
	if _, err := l.try(t.Context(), e, "insert into t "+numbersTo(100)+" select randomblob(1000000) from n"); !errors.Is(err, files.ErrTrialSpace) {
		t.Errorf("changes that are larger than the disk: %v", err)
	}
	tried, err := l.try(t.Context(), e, "insert into t "+endless+"count(*) from n")
	var limit *model.LimitError
	if err != nil || !errors.As(tried.Result.Err, &limit) || limit.Setting != model.SettingMaxSteps {
		t.Errorf("an endless statement: %+v, %v", tried, err)
	}
	e, l = openEngine(t, Config{ReaderTimeout: 50 * time.Millisecond}), newLog(t)
	l.bootstrap(nil)
	l.must(e, "create table t(a)")
	if _, err := l.try(t.Context(), e, "insert into t "+endless+"count(*) from n"); !errors.Is(err, ErrTrialTimeout) {
		t.Errorf("a statement that takes too long: %v", err)
	}
}
