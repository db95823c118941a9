package engine

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/rsqld/rsqld/db/internal/command"
	"github.com/rsqld/rsqld/db/internal/command/commandpb"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/txn"
	"github.com/rsqld/rsqld/db/internal/engine/writer"
	"github.com/rsqld/rsqld/raft"
)

// expect announces an entry of the log to e.
func (l *log) expect(e *Engine, entry raft.Entry) *txn.Pending {
	l.t.Helper()
	c, err := command.Decode(entry.Data)
	if err != nil {
		l.t.Fatal(err)
	}
	return e.Expect(c, entry.Data, false)
}

// applyOne applies the next entry that e has not applied, and returns its result.
func (l *log) applyOne(e *Engine) *model.Result {
	l.t.Helper()
	results, err := e.set.Apply(l.entries[e.Applied():][:1])
	if err != nil {
		l.t.Fatal(err)
	}
	return results[0].(*model.Result)
}

// beginConcurrent begins a concurrent transaction on e.
func (l *log) beginConcurrent(e *Engine) *interactive {
	x := &interactive{engine: e, t: l.t, l: l, seed: uint64(l.next())}
	x.Transaction = e.BeginConcurrent(e.NewSessionValues(), x.stamp())
	return x
}

// queue ends the transaction and announces its entry.
func (x *interactive) queue() *txn.Pending {
	x.t.Helper()
	steps, err := x.Finish(x.t.Context())
	if err != nil || steps == nil {
		x.t.Fatalf("the transaction has no entry: %v", err)
	}
	c := &commandpb.Command{Body: &commandpb.Command_Transaction{Transaction: steps}}
	return x.engine.Expect(c, x.l.command(c).Data, false)
}

// openWithTable returns an engine with the table t, which has the rows 1|1 and 2|2.
func openWithTable(t testing.TB, settings map[string]string) (*Engine, *log) {
	e, l := openEngine(t, Config{}), newLog(t)
	l.bootstrap(settings)
	l.must(e, "create table t(id integer primary key, n unique); insert into t values(1, 1), (2, 2)")
	return e, l
}

func TestSpeculation(t *testing.T) {
	t.Parallel()
	e, l := openWithTable(t, map[string]string{model.SettingKeepChanges: "1h"})
	l.expect(e, l.script("update t set n = 10 where id = 1"))
	l.expect(e, l.script("update t set n = n + 1 where id = 1"))
	x := l.begin(e)
	if got := x.must("select n from t where id = 2"); got != "2" || !x.IsCommitted() {
		t.Errorf("a row that no entry changes: got %s, committed %t", got, x.IsCommitted())
	}
	if got := x.must("select n from t where id = 1"); got != "11" || x.IsCommitted() {
		t.Errorf("a changed row: got %s, committed %t", got, x.IsCommitted())
	}
	x.must("update t set n = 2 * n where id = 1")
	if got, mark := rowsOf(t, e, "select n from t where id = 1"), e.changes.Mark(); got != "1" || mark != 0 {
		t.Errorf("a reader sees %s, and the feed has %d further bytes", got, mark)
	}
	l.applyOne(e)
	if _, ok := e.Unused(); !ok {
		t.Error("the unused space is not known")
	}
	x.must("update t set n = n + 100 where id = 1")
	if _, err := e.set.Durable(); err != nil {
		t.Fatal(err)
	}
	x.queue()
	if results := l.apply(e); results[1].Err != nil || x.AwaitEntries(t.Context()) != nil {
		t.Errorf("the commit: %v, %v", results[1].Err, x.AwaitEntries(t.Context()))
	}
	if got := rowsOf(t, e, "select n from t where id = 1"); got != "122" || e.LastPending() != nil {
		t.Errorf("got %s and pending entry %v, want 122 and none", got, e.LastPending())
	}
}

// Both entries change one row, so that only the seed tells them apart.
func TestLostPredecessor(t *testing.T) {
	t.Parallel()
	start := func(t *testing.T) (e *Engine, l *log, x *interactive, replace func()) {
		e, l = openWithTable(t, nil)
		lost := l.expect(e, l.script("update t set n = 10 where id = 1"))
		l.entries = l.entries[:len(l.entries)-1]
		x = l.begin(e)
		x.must("update t set n = n + 1 where id = 1")
		if lost.Withdraw(func() bool { return true }) {
			t.Error("an entry was withdrawn under a transaction")
		}
		return e, l, x, func() {
			lost.Drop()
			c, err := command.Decode(l.script("update t set n = 20 where id = 1").Data)
			if err != nil {
				t.Fatal(err)
			}
			c.Seed++
			data, err := command.Encode(c)
			if err != nil {
				t.Fatal(err)
			}
			l.entries[len(l.entries)-1].Data = data
			e.Expect(c, data, false)
		}
	}
	t.Run("before the commit", func(t *testing.T) {
		_, _, x, replace := start(t)
		replace()
		if _, err := x.Finish(t.Context()); !errors.Is(err, txn.ErrOvertaken) || !errors.Is(x.AwaitEntries(t.Context()), txn.ErrOvertaken) {
			t.Errorf("got %v and %v, want ErrOvertaken", err, x.AwaitEntries(t.Context()))
		}
	})
	t.Run("after the commit", func(t *testing.T) {
		e, l, x, replace := start(t)
		steps, err := x.Finish(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		replace()
		l.command(&commandpb.Command{Body: &commandpb.Command_Transaction{Transaction: steps}})
		if r := l.apply(e)[1]; !errors.Is(r.Err, model.ErrStepDiffers) || rowsOf(t, e, "select n from t where id = 1") != "20" {
			t.Errorf("got %v, want ErrStepDiffers and no change", r.Err)
		}
	})
}

func TestBarriers(t *testing.T) {
	t.Parallel()
	for _, script := range []string{
		"create index i on t(n)", "create temp table u(a); drop table u", "insert or rollback into t values(3, 3), (4, 1)", "analyze",
	} {
		e, l := openWithTable(t, nil)
		p := l.expect(e, l.script(script))
		x := l.begin(e)
		awaited, err := txn.Attempt(t.Context(), x.Transaction, func(context.Context, *writer.Writer) error { return errors.New("it has run") })
		if awaited != p || err != nil {
			t.Errorf("%s: the transaction awaits %v (%v)", script, awaited, err)
		}
		l.apply(e)
		if got := x.must("select count(*) from t"); got != "2" {
			t.Errorf("%s: %s rows", script, got)
		}
	}
}

// The statement ends only by an interrupt, so Apply returns only if it interrupts it.
func TestApplyInterruptsStatement(t *testing.T) {
	t.Parallel()
	e, l := openWithTable(t, nil)
	l.expect(e, l.script("insert into t values(3, 3)"))
	x := l.begin(e)
	x.must("insert into t values(4, 4)")
	started, applied := make(chan struct{}), make(chan error)
	go func() {
		<-started
		_, err := e.set.Apply(l.entries[e.Applied():])
		applied <- err
	}()
	calls := 0
	err := txn.Call(t.Context(), x.Transaction, func(_ context.Context, w *writer.Writer) error {
		if calls++; calls > 1 {
			return nil
		}
		close(started)
		return w.Conn.Exec("with recursive n(i) as (select 1 union all select i from n) insert into t select null, null from n where i = 2")
	})
	if err := errors.Join(err, <-applied); err != nil || calls != 2 {
		t.Fatalf("%d calls: %v", calls, err)
	}
	if got := x.must("select id from t order by id"); got != "1 2 3 4" {
		t.Errorf("got %s", got)
	}
}

// TestEqualSpeculation runs each transaction on a leader that applies entries late, between any two statements, and on one that has applied
// all of them. Their results and files must be equal.
func TestEqualSpeculation(t *testing.T) {
	t.Parallel()
	w := &workload{Rand: rand.New(rand.NewPCG(*workloadSeed, 7))}
	l := newLog(t)
	late, prompt := openEngine(t, Config{}), openEngine(t, Config{})
	l.bootstrap(map[string]string{model.SettingMaxSteps: "50000", model.SettingMaxRows: "500", model.SettingMaxValue: "2097152"})
	l.must(late, workloadSchema)
	speculated := 0
	// prepare applies the entries that the next call would wait for, and sometimes another one.
	prepare := func(x *interactive) {
		if late.LastPending() != nil && w.IntN(6) == 0 {
			l.applyOne(late)
		}
		for {
			awaited, err := txn.Attempt(t.Context(), x.Transaction, func(context.Context, *writer.Writer) error { return nil })
			if err != nil {
				t.Fatalf("repeating the transaction: %v", err)
			}
			if awaited == nil {
				h := late.Transactions().Lock(txn.Keep)
				speculated += min(h.Speculated(), 1)
				h.Unlock()
				return
			}
			l.applyOne(late)
		}
	}
	statements := 0
	for i := range *workloadEntries / 4 {
		l.session, w.still = w.session(), i/25%2 == 1
		if i%25 == 24 {
			l.expect(late, l.script(revive, tidy))
		}
		for range w.IntN(3) {
			l.expect(late, l.script(w.statement()))
		}
		l.apply(prompt)
		x, want := l.begin(late), l.begin(prompt)
		for n := 1 + w.IntN(5); n > 0 && x.Err() == nil; n-- {
			statement, now := transactionStatement(w), l.time
			prepare(x)
			got, err := x.try(statement)
			l.time = now
			wanted, wantErr := want.try(statement)
			isLocal := statement == "pragma table_list" // it has the columns of a virtual table only once that is connected
			if got != wanted && !isLocal || fmt.Sprint(err) != fmt.Sprint(wantErr) {
				t.Fatalf("transaction %d, %s: got %q (%v), want %q (%v)", i, statement, got, err, wanted, wantErr)
			}
			statements++
		}
		want.Kill(context.Canceled)
		if x.Err() != nil {
			continue
		}
		prepare(x)
		steps, err := x.Finish(t.Context())
		if x.Kill(context.Canceled); err != nil || steps == nil {
			continue
		}
		l.expect(late, l.command(&commandpb.Command{Body: &commandpb.Command_Transaction{Transaction: steps}}))
		if r := l.applyOne(prompt); r.Err != nil && !refusesRebuild(r, steps) {
			t.Fatalf("transaction %d was applied with %v (%s):\n%v", i, r.Err, r.SQL, steps)
		}
	}
	l.apply(late)
	l.apply(prompt)
	if tables := differingTables(t, closedFile(t, late), closedFile(t, prompt)); len(tables) > 0 {
		t.Errorf("tables %v differ", tables)
	}
	if speculated < statements/4 {
		t.Errorf("%d of %d statements ran on pending entries: the workload proves little", speculated, statements)
	}
}

// transactionStatement returns a random statement for a transaction.
func transactionStatement(w *workload) string {
	statement := w.statement()
	switch w.IntN(12) {
	case 0:
		statement = w.pick("savepoint a", "savepoint b", "savepoint \"a\"")
	case 1:
		statement = w.pick("rollback to a", "rollback to b", "release a", "release b")
	case 2:
		statement = workloadContent
	case 3:
		statement = w.pick("insert into aborting values(0)", "insert into aborting values(1)", "insert into aborting values(2)")
	}
	return statement
}
