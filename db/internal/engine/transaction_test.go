package engine

import (
	"context"
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/rsqld/rsqld/db/internal/command/commandpb"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/txn"
	"github.com/rsqld/rsqld/db/sqlite"
)

// interactive runs a transaction for a test.
type interactive struct {
	engine *Engine
	*txn.Transaction
	t    testing.TB
	l    *log
	seed uint64
}

// begin begins a transaction on e.
func (l *log) begin(e *Engine) *interactive {
	l.t.Helper()
	x := &interactive{engine: e, t: l.t, l: l, seed: uint64(l.next())}
	session := e.NewSessionValues()
	if l.session != nil {
		session = *l.session
	}
	tx, err := e.Begin(session, x.stamp())
	if err != nil {
		l.t.Fatal(err)
	}
	x.Transaction = tx
	return x
}

// stamp gives each statement a time of its own.
func (x *interactive) stamp() txn.StepOptions {
	x.l.time += 13_000_000
	x.seed = x.seed*0x9e3779b97f4a7c15 + 1
	return txn.StepOptions{UnixNano: x.l.time, Seed: x.seed}
}

// try runs all statements of a text and returns the rows of the last.
func (x *interactive) try(text string, args ...argument) (string, error) {
	x.t.Helper()
	var got rows
	left := model.NewArguments(withArguments(text, args...))
	for text != "" {
		r, rest, err := x.Run(x.t.Context(), x.stamp(), text, &left)
		if err != nil {
			return "", err
		}
		got = rows{columns: r.Columns}
		if r.Rows != nil {
			if err := errors.Join(r.Rows.Each(got.Row), r.Rows.Close()); err != nil {
				x.t.Fatal(err)
			}
		}
		text = rest
	}
	return got.String(), nil
}

func (x *interactive) must(text string, args ...argument) string {
	x.t.Helper()
	got, err := x.try(text, args...)
	if err != nil {
		x.t.Fatalf("%q: %v", text, err)
	}
	return got
}

// finish ends the transaction and adds what it did to the log.
func (x *interactive) finish() {
	x.t.Helper()
	steps, err := x.Finish(x.t.Context())
	if err != nil {
		x.t.Fatal(err)
	}
	if steps != nil {
		x.l.command(&commandpb.Command{Body: &commandpb.Command_Transaction{Transaction: steps}})
	}
}

// A transaction sees what it did and nobody else does, until it is applied as one entry; then all see what it saw.
func TestTransaction(t *testing.T) {
	t.Parallel()
	e := openEngine(t, Config{})
	l := newLog(t)
	l.bootstrap(nil)
	l.must(e, "create table t(id integer primary key, a unique, r default (random()), at default current_timestamp)")
	x := l.begin(e)
	x.must("insert into t(a) values(?)", text("one"))
	if got := x.must("insert into t(a) values('two') returning id, a"); got != "2|two" {
		t.Errorf("returned %s", got)
	}
	if _, err := x.try("insert into t(a) values('three'), ('one')"); err == nil || !strings.Contains(err.Error(), "UNIQUE") {
		t.Errorf("a double key: %v", err)
	}
	x.must("SAVEPOINT s; insert into t(a) values('gone'); rollback /* all */ to savepoint \"s\"; release s")
	x.must("update t set a = a || last_insert_rowid() where id = 1; create table u(b); insert into u select max(id) from t")
	saw := x.must("select group_concat(id || a || r || at), (select b from u), strftime('%s') > 0 from t")
	if got := rowsOf(t, e, "select count(*) from t"); got != "0" {
		t.Errorf("others see %s rows", got)
	}
	x.finish()
	if got := rowsOf(t, e, "select count(*) from t"); got != "0" {
		t.Errorf("others see %s rows of what was not applied", got)
	}
	if r := l.one(e); r.Err != nil || len(r.Statements) != 0 {
		t.Fatalf("applied: %+v", r)
	}
	if got := rowsOf(t, e, "select group_concat(id || a || r || at), (select b from u), strftime('%s') > 0 from t"); got != saw {
		t.Errorf("it saw\n%s\nand came to\n%s", saw, got)
	}
	if got := rowsOf(t, e, "select group_concat(id || a) from t"); got != "1one3,2two" {
		t.Errorf("the rows are %s", got)
	}
}

// Nothing of a transaction that ends in any other way stays, and why it ended is told.
func TestTransactionOver(t *testing.T) {
	t.Parallel()
	endless := "insert into t(a) with recursive n(i) as (select 1 union all select i + 1 from n) select i from n"
	for name, c := range map[string]struct {
		end  func(l *log, e *Engine, x *interactive) error
		want string
	}{
		"killed": {func(_ *log, _ *Engine, x *interactive) error {
			x.Kill(errors.New("its time is over"))
			return x.Err()
		}, "its time is over"},
		"an entry": {func(l *log, e *Engine, x *interactive) error {
			l.must(e, "insert into t(a) values('entry')")
			_, err := x.try("select 1")
			return err
		}, "other entries"},
		"or rollback": {func(_ *log, _ *Engine, x *interactive) error {
			_, err := x.try("insert or rollback into t(a) values('one')")
			return err
		}, "UNIQUE"},
		"a limit": {func(_ *log, _ *Engine, x *interactive) error {
			_, err := x.try(endless)
			return err
		}, "sql.max_steps"},
		"a veto": {func(_ *log, _ *Engine, x *interactive) error {
			_, err := x.try("insert into t(id) values(9223372036854775807)")
			return err
		}, "9223372036854775807"},
		"a cancelled write": {func(_ *log, e *Engine, x *interactive) error {
			ctx, cancel := context.WithCancelCause(t.Context())
			defer cancel(nil)
			writerOf(e).Config().Inserted = func(sqlite.Update) { cancel(context.DeadlineExceeded) } // while it writes
			_, _, err := x.Run(ctx, x.stamp(), endless, new(model.Arguments))
			return err
		}, "deadline exceeded"},
		"close": {func(_ *log, e *Engine, x *interactive) error {
			if err := e.Close(); err != nil {
				t.Error(err)
			}
			return x.Err()
		}, "closed"},
		"quarantine": {func(_ *log, e *Engine, x *interactive) error {
			e.set.Quarantine(model.Chain{}, errors.New("it differs"))
			return x.Err()
		}, "entries"},
	} {
		t.Run(name, func(t *testing.T) {
			e := openEngine(t, Config{})
			l := newLog(t)
			steps := "100000"
			if name == "a cancelled write" {
				steps = "10000000000"
			}
			l.bootstrap(map[string]string{model.SettingMaxSteps: steps, model.SettingMaxRows: "10000000000"})
			l.must(e, "create table t(id integer primary key, a unique); insert into t(a) values('one')")
			before := e.Chain()
			x := l.begin(e)
			x.must("insert into t(a) values('gone')")
			x.must("create table gone(a)")
			err := c.end(l, e, x)
			if err == nil || !errors.Is(err, model.ErrTransactionOver) || !strings.Contains(err.Error(), c.want) {
				t.Fatalf("it ended with %v", err)
			}
			<-x.Done()
			if _, err := x.try("select 1"); !errors.Is(err, model.ErrTransactionOver) {
				t.Errorf("a statement after its end: %v", err)
			}
			if steps, err := x.Finish(t.Context()); steps != nil || !errors.Is(err, model.ErrTransactionOver) {
				t.Errorf("finished with %v, %v", steps, err)
			}
			if name == "close" || name == "quarantine" {
				return
			}
			if name != "an entry" && e.Chain() != before {
				t.Error("the chain moved")
			}
			if got := rowsOf(t, e, "select count(*) from t where a = 'gone'"); got != "0" {
				t.Error("a row stayed")
			}
			l.must(e, "create table gone(a)")
		})
	}
}

// A read that is cancelled leaves its transaction as it was; so does a statement that is refused.
func TestTransactionGoesOn(t *testing.T) {
	t.Parallel()
	e := openEngine(t, Config{})
	l := newLog(t)
	l.bootstrap(nil)
	l.must(e, "create table t(id integer primary key, a)")
	x := l.begin(e)
	x.must("insert into t(a) values('kept')")
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, _, err := x.Run(ctx, x.stamp(), "with recursive n(i) as (select 1 union all select i + 1 from n) select count(*) from n", new(model.Arguments)); !errors.Is(err, context.Canceled) {
		t.Errorf("cancelled: %v", err)
	}
	for _, refused := range []string{"begin", "commit", "rollback", "release none", "rollback to none", "savepoint _rsqld_entry", "rollback to _rsqld_entry",
		"attach 'x' as y", "select * from _rsqld_meta", "insert into nowhere values(1)", "not sql", "select ?", "insert into t(a) values(sqlite_version())",
		"create virtual table v using fts5(a); savepoint s; rollback to s"} {
		if got, err := x.try(refused); err == nil || errors.Is(err, model.ErrTransactionOver) {
			t.Errorf("%q: %q, %v", refused, got, err)
		}
	}
	if _, err := e.Begin(model.SessionValues{ForeignKeys: true}, x.stamp()); !errors.Is(err, txn.ErrTransactionOpen) {
		t.Errorf("a second one: %v", err)
	}
	x.finish()
	l.one(e)
	if got := rowsOf(t, e, "select a from t"); got != "kept" {
		t.Errorf("the rows are %s", got)
	}
	x = l.begin(e)
	x.must("select * from t; savepoint s; release s")
	if steps, err := x.Finish(t.Context()); steps != nil || err != nil {
		t.Errorf("a transaction that only read has steps %v, %v", steps, err)
	}
}

// Deferred foreign keys are checked before anything is proposed. The transaction remains open after a violation.
func TestTransactionForeignKeys(t *testing.T) {
	t.Parallel()
	e := openEngine(t, Config{})
	l := newLog(t)
	l.bootstrap(nil)
	l.must(e, "create table p(id integer primary key); create table c(p references p deferrable initially deferred)")
	x := l.begin(e)
	x.must("insert into c values(7)")
	if _, err := x.Finish(t.Context()); err == nil || !strings.Contains(err.Error(), "FOREIGN KEY") {
		t.Errorf("finished with %v", err)
	}
	x.must("insert into p values(7)")
	x.finish()
	if r := l.one(e); r.Err != nil {
		t.Error(r.Err)
	}
}

// The sooner half of a request of the caller can be undone alone.
func TestTransactionOwnSavepoint(t *testing.T) {
	t.Parallel()
	e := openEngine(t, Config{})
	l := newLog(t)
	l.bootstrap(nil)
	l.must(e, "create table t(a)")
	x := l.begin(e)
	if err := x.Savepoint(t.Context()); err != nil {
		t.Fatal(err)
	}
	x.must("insert into t values(1)")
	if err := errors.Join(x.RollbackTo(t.Context()), x.Release(t.Context())); err != nil {
		t.Fatal(err)
	}
	x.must("insert into t values(2)")
	x.finish()
	if r := l.one(e); r.Err != nil {
		t.Fatal(r.Err)
	}
	if got := rowsOf(t, e, "select group_concat(a) from t"); got != "2" {
		t.Errorf("the rows are %s", got)
	}
}

// An entry one of whose steps does not come to what it came to for the client is undone whole, everywhere alike.
func TestStepDiffers(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(*commandpb.Step){
		"rows": func(s *commandpb.Step) { s.RowsAffected++ },
		"id":   func(s *commandpb.Step) { s.LastInsertId++ },
		"code": func(s *commandpb.Step) { s.Extended = 19 },
	} {
		e := openEngine(t, Config{})
		l := newLog(t)
		l.bootstrap(nil)
		l.must(e, "create table t(a)")
		x := l.begin(e)
		x.must("insert into t values(1)")
		x.must("insert into t values(2)")
		steps, err := x.Finish(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		steps = proto.CloneOf(steps)
		change(steps.Steps[1])
		l.command(&commandpb.Command{Body: &commandpb.Command_Transaction{Transaction: steps}})
		if r := l.one(e); !errors.Is(r.Err, model.ErrStepDiffers) || r.Statement != 1 || r.SQL == "" {
			t.Errorf("%s: %+v", name, r)
		}
		if got := rowsOf(t, e, "select count(*) from t"); got != "0" {
			t.Errorf("%s: %s rows stayed", name, got)
		}
	}
}

// Whoever asks what became of a commit gets its result if it happened; if it did not, it never will.
func TestAbandon(t *testing.T) {
	t.Parallel()
	e := openEngine(t, Config{})
	l := newLog(t)
	l.bootstrap(nil)
	l.must(e, "create table t(a)")
	x := l.begin(e)
	x.must("insert into t values(1)")
	steps, err := x.Finish(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	session := sessionID(l.passed.Age, 1)
	ask := func(seq uint64) *model.Result {
		l.command(&commandpb.Command{Session: session, Seq: seq, Body: &commandpb.Command_Abandon{Abandon: &commandpb.Abandon{}}})
		return l.one(e)
	}
	l.command(&commandpb.Command{Session: session, Seq: 1, Body: &commandpb.Command_Transaction{Transaction: steps}})
	if r := l.one(e); r.Err != nil {
		t.Fatal(r.Err)
	}
	if r := ask(1); r.Err != nil || !r.Repeated {
		t.Errorf("asked for a commit that happened: %+v", r)
	}
	if r := ask(2); !errors.Is(r.Err, model.ErrAbandoned) {
		t.Errorf("asked for one that did not: %+v", r)
	}
	l.command(&commandpb.Command{Session: session, Seq: 2, Body: &commandpb.Command_Transaction{Transaction: steps}})
	if r := l.one(e); r.Err == nil || r.Err.Error() != model.ErrAbandoned.Error() {
		t.Errorf("one that was abandoned before: %+v", r)
	}
	if got := rowsOf(t, e, "select count(*) from t"); got != "1" {
		t.Errorf("%s rows", got)
	}
}

// Rows that memory has no room for go to a file, which goes with them.
func TestTransactionSpools(t *testing.T) {
	t.Parallel()
	e := openEngine(t, Config{})
	l := newLog(t)
	l.bootstrap(nil)
	l.must(e, "create table t(a)")
	x := l.begin(e)
	r, _, err := x.Run(t.Context(), x.stamp(), "with n(i) as (select 1 union all select i + 1 from n where i < 9000) select i, zeroblob(999) from n", new(model.Arguments))
	if err != nil {
		t.Fatal(err)
	}
	files := func() []string {
		found, err := filepath.Glob(filepath.Join(e.disk.TempDir(), "spool-*"))
		if err != nil {
			t.Fatal(err)
		}
		return found
	}
	if len(files()) != 1 {
		t.Errorf("files: %v", files())
	}
	got := rows{columns: r.Columns}
	if err := r.Rows.Each(got.Row); err != nil {
		t.Fatal(err)
	}
	if len(got.rows) != 9000 || got.rows[8999][0] != int64(9000) {
		t.Errorf("%d rows", len(got.rows))
	}
	if err := r.Rows.Close(); err != nil || len(files()) != 0 {
		t.Errorf("files: %v, %v", files(), err)
	}
	x.Kill(errors.New("enough"))
	if err := e.Close(); err != nil {
		t.Fatal(err)
	}
	left := filepath.Join(e.disk.TempDir(), "spool-1")
	if err := os.WriteFile(left, []byte("left"), 0o600); err != nil {
		t.Fatal(err)
	}
	openEngine(t, Config{Dir: e.config.Dir})
	if len(files()) != 0 {
		t.Errorf("files after a restart: %v", files())
	}
}

// content is what the tables of the workload hold, as somebody sees it.
const workloadContent = `select (select group_concat(quote(id) || quote(a) || quote(b) || quote(c)) from main.ta), (select group_concat(quote(what) || quote(x) || quote(y)) from main.log),
	(select group_concat(quote(body)) from main.ft), (select group_concat(name || coalesce(sql, '')) from main.sqlite_schema where name not like '\_rsqld%' escape '\')`

// refusesRebuild reports whether a transaction has dropped the parents of the workload and failed for their children.
// Rebuilds are checked only when their entry is applied.
func refusesRebuild(r *model.Result, x *commandpb.Transaction) bool {
	drops := func(s *commandpb.Step) bool {
		return s.GetStatement().GetSql() == "drop table parent" && s.Extended == 0
	}
	return slices.ContainsFunc(x.Steps, drops) && strings.Contains(r.Err.Error(), "have lost their parents")
}

// Random transactions, run for a client on one replica, do the same when they are applied on five: nothing differs from
// what the client was told, and the replicas differ in nothing, the one that ran them included.
func TestEqualTransactions(t *testing.T) {
	t.Parallel()
	w := &workload{Rand: rand.New(rand.NewPCG(*workloadSeed, 99))}
	l := newLog(t)
	leader := openEngine(t, Config{})
	l.bootstrap(map[string]string{model.SettingMaxSteps: "50000", model.SettingMaxRows: "500", model.SettingMaxValue: "2097152"})
	l.must(leader, workloadSchema)
	transactions, committed, over := *workloadEntries/2, 0, 0
	if testing.Short() {
		transactions = 200
	}
	for i := range transactions {
		if i%25 == 24 {
			l.script(revive, tidy)
			l.apply(leader)
		}
		l.session, w.still = w.session(), i/25%2 == 1
		x := l.begin(leader)
		for range 1 + w.IntN(8) {
			x.try(transactionStatement(w))
			if x.Err() != nil {
				break
			}
		}
		if x.Err() != nil {
			over++
			continue
		}
		saw, err := x.try(workloadContent)
		if err != nil { // the table or view is gone or broken
			saw = ""
		}
		steps, err := x.Finish(t.Context())
		if err != nil || steps == nil {
			x.Kill(errors.New("it cannot be committed")) // it is open if a foreign key is violated
			continue
		}
		l.command(&commandpb.Command{Body: &commandpb.Command_Transaction{Transaction: steps}})
		var before, after rows
		_, unreadable := leader.Query(t.Context(), model.SessionValues{}, workloadContent, nil, &before)
		switch r := l.one(leader); {
		case r.Err == nil:
			committed++
		case !refusesRebuild(r, steps):
			t.Fatalf("transaction %d was applied with %v (%s):\n%v", i, r.Err, r.SQL, steps)
		case unreadable == nil:
			saw = before.String() // nothing of it may remain
		default:
			continue
		}
		if _, err := leader.Query(t.Context(), model.SessionValues{}, workloadContent, nil, &after); saw != "" && (err != nil || after.String() != saw) {
			t.Fatalf("transaction %d saw\n%s\nand came to\n%s\n(%v)\n%v", i, saw, after.String(), err, steps)
		}
	}
	others := l.mustBeEqual(t)
	if tables := differingTables(t, closedFile(t, leader), others.file); len(tables) > 0 {
		t.Errorf("the replica that ran the transactions: tables %v differ", tables)
	}
	t.Logf("equal: seed=%d entries=%d transactions=%d over=%d unequal=0", *workloadSeed, len(l.entries), committed, over)
	if committed < transactions/4 || over < transactions/25 {
		t.Errorf("%d committed, %d over: the workload proves little", committed, over)
	}
}

// Programs such as gorm never release the savepoints of their nested transactions.
func TestManySavepoints(t *testing.T) {
	t.Parallel()
	l, e := openAt(t, model.NewestVersion)
	x := l.begin(e)
	x.must("create table t(a); insert into t values (1)")
	x.must(strings.Repeat("savepoint s;", 10_001))
	x.must("insert into t values (2); rollback to s")
	x.finish()
	if l.apply(e); rowsOf(t, e, "select a from t") != rowsOf(t, e, "select 1") {
		t.Errorf("the rows are %s", rowsOf(t, e, "select a from t"))
	}
}
