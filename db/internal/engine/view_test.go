package engine

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rsqld/rsqld/db/internal/engine/checkpoint"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/txn"
	"github.com/rsqld/rsqld/db/internal/engine/writer"
	"github.com/rsqld/rsqld/db/internal/memory"
	"github.com/rsqld/rsqld/db/internal/share"
	"github.com/rsqld/rsqld/db/internal/usage"
	"github.com/rsqld/rsqld/db/sqlite"
)

const shopTables = `create table t(a); create table item(id integer primary key, stock, name);
insert into item select value, 0, format('%0150d', value) from generate_series(1, 3000);
create table sale(id integer primary key, item references item); create table tag(name unique);
create table event(id integer primary key autoincrement, v); create virtual table words using fts5(a);
create table node(id integer primary key, up references node); insert into node(id) select id from item limit 20;
create table taken(item); create trigger take after insert on taken begin
	update item set stock = iif(stock < 0, raise(abort, 'sold out'), stock) where id = new.item;
end`

const noViews = math.MaxInt

// openShop returns an engine whose transactions take a view after so many replayed statements.
func openShop(t *testing.T, config Config, viewAfter int) (*Engine, *log) {
	e, l := openEngine(t, config), newLog(t)
	l.bootstrap(nil)
	l.must(e, shopTables)
	txn.SetViewAfter(e.txns, viewAfter)
	return e, l
}

// beginOnView begins a transaction whose first write has run on a view.
func (l *log) beginOnView(e *Engine) *interactive {
	l.t.Helper()
	x := l.beginConcurrent(e)
	x.must("update item set stock = stock + 1 where id = 1")
	if !txn.IsOnView(x.Transaction) {
		l.t.Fatal("the transaction has no view")
	}
	return x
}

// commitOnce commits a transaction of beginOnView after another statement, and checks its first write.
func commitOnce(x *interactive) {
	x.t.Helper()
	const read = "select stock from item where id = 1"
	seen := x.must(read)
	x.finish()
	x.l.apply(x.engine)
	if stored := rowsOf(x.t, x.engine, read); seen != "1" || stored != "1" {
		x.t.Errorf("the transaction has read %s and stored %s, want 1", seen, stored)
	}
}

// Interleaved transactions execute each write at most five times. Short ones open no view.
func TestInterleavedWritesRunFewTimes(t *testing.T) {
	t.Parallel()
	texts := []string{
		"update item set stock = stock + 1 where id = %d", "insert into sale(item) values(%d) returning id",
		"select stock from item where id = %d",
	}
	for _, provisional := range []bool{false, true} {
		for statements, views := range map[int]int{4: 0, 50: 2} {
			e, l := openShop(t, Config{}, 8)
			var counts usage.Executions
			open := []*interactive{l.beginConcurrent(e), l.beginConcurrent(e)}
			for i := range 2 * statements {
				x := open[i%2]
				x.CountIn(&counts)
				x.SetRequest(txn.Request{Provisional: provisional, IsUnlocked: i >= 20})
				x.must(fmt.Sprintf(texts[i/2%3], 1+i))
			}
			open[0].queue()
			open[1].queue()
			l.apply(e)
			sent, executed := counts.Writes.Sent.Load(), counts.Writes.Executed.Load()
			if opened := e.txns.Views().Len(); opened != views || views > 0 && executed > 5*sent {
				t.Errorf("%d statements: %d views, and %d executions of %d writes", statements, opened, executed, sent)
			}
			got := rowsOf(t, e, "select sum(stock) + (select count(*) from sale) from item")
			if got != fmt.Sprint(sent) {
				t.Errorf("%s of %d writes are stored", got, sent)
			}
		}
	}
}

// Whatever another writer has done since the snapshot, a transaction has the results, ids and outcome that it has
// without views. The other write is applied or pending, and comes from a script or from a transaction.
func TestViewsSeeOtherWriters(t *testing.T) {
	t.Parallel()
	const sell, note = "insert into sale(item) values(7) returning id", "insert into event(v) values(1) returning id"
	cases := []struct{ first, other, then string }{
		{"", "update item set stock = stock + 1 where id = 900", "select stock from item where id = 900"},
		{"", "update item set stock = stock + 1 where id = 1",
			"update item set stock = stock * 2 where id = 1 returning *"},
		{"", "delete from item where id = 1000 + #", "update item set stock = 1 where id = 1000 + # returning id"},
		{sell, "delete from item where id = 2000 + #", "insert into sale(item) values(2000 + #)"},
		{"insert into tag values('a#')", "insert into tag values('#')", "insert into tag values('#')"},
		{"", "insert into tag values('b#')", "insert or ignore into tag values('b#') returning 1"},
		{"", sell, sell},
		{"", note, note},
		{"", sell, "insert into sale(item) select 7 returning id"},
		{"", "delete from sale where id = (select max(id) from sale)", sell},
		{"", "savepoint s; insert into sale values(1000000, 7); rollback to s; insert into t values(1)", sell},
		{sell, "insert into sale values(1000000, 7); delete from sale where id = 1000000", sell},
		{sell, "insert into sale select max(id) + 5, 7 from sale", sell},
		{"insert into t values(1)", "insert into t(rowid) values(-#)",
			"insert into t values((select count(*) from t)) returning a"},
		{"select count(*) from words('x')", "insert into words values('y')", "select count(*) from words('y')"},
		{"", "update item set stock = -1 where id = 2 + # % 8", "insert into taken values(2 + # % 8)"},
		{"", "delete from item where id = 10 + # % 8", "insert into sale(item) values(10 + # % 8)"},
		{"insert into t(rowid) values(-#)", "insert into event values(-#, 1)", "insert into event values(-#, 2)"},
		{"insert into node(up) values(1)", "delete from node where id = 2 + # % 8",
			"insert into node(up) values(2 + # % 8)"},
		{"", "analyze", "select stock from item where id = 5"},
	}
	outcomes := func(viewAfter int) (list []string) {
		e, l := openShop(t, Config{}, viewAfter)
		l.must(e, "analyze")
		for i := range 8 * len(cases) {
			c, isPending, isScript, hasBystander := cases[i/8], i&1 != 0, i&2 != 0, i&4 != 0
			x, other, bystander := l.beginConcurrent(e), l.beginConcurrent(e), l.beginConcurrent(e)
			if !hasBystander {
				bystander.Kill(context.Canceled)
			}
			x.must("update item set stock = stock + 1 where id = 1;" + numbered(c.first, i))
			if isScript && c.other[0] != 's' {
				other.Kill(context.Canceled)
				l.expect(e, l.script(numbered(c.other, i)))
			} else {
				other.must(numbered(c.other, i))
				other.queue()
			}
			if !isPending || c.other == "analyze" { // which is a barrier
				l.apply(e)
			}
			got, err := x.try(numbered(c.then, i))
			list = append(list, fmt.Sprint(c, i%8, ": ", got, err, x.Validate(t.Context())))
			x.Kill(context.Canceled)
			bystander.Kill(context.Canceled)
			l.apply(e)
		}
		return list
	}
	want := outcomes(noViews)
	for i, got := range outcomes(0) {
		if got != want[i] {
			t.Errorf(" got %s\nwant %s", got, want[i])
		}
	}
}

func numbered(text string, n int) string { return strings.ReplaceAll(text, "#", strconv.Itoa(n)) }

// Inserts stay on their views while other transactions commit rows of the same table.
func TestInsertsStayOnViews(t *testing.T) {
	t.Parallel()
	e, l := openShop(t, Config{}, 0)
	x, _ := l.beginOnView(e), l.beginConcurrent(e)
	for i := range 10 {
		x.SetRequest(txn.Request{IsUnlocked: true})
		if got := x.must("insert into event(v) values(1) returning id"); got != fmt.Sprint(2*i+1) {
			t.Fatalf("insert %d has the id %s", i, got)
		}
		other := l.beginConcurrent(e)
		other.must("insert into event(v) values(2)")
		other.queue()
		if i%3 == 0 {
			l.apply(e)
		}
	}
	commitOnce(x)
}

// A transaction begins to keep the lock at the same statement as without views.
func TestViewsKeepLargeTransactionsSafe(t *testing.T) {
	t.Parallel()
	safeFrom := func(viewAfter int, text string, provisional bool) (n int) {
		e, l := openShop(t, Config{}, viewAfter)
		x := l.beginConcurrent(e)
		x.SetRequest(txn.Request{Provisional: provisional})
		for ; !x.KeepsLock(); n++ {
			l.must(e, "insert into t values(1)")
			x.must(numbered(text, n+1))
		}
		return n
	}
	for i, text := range []string{
		"update item set stock = 1 where id = #", "select sum(stock) from item where id < 500",
		"select zeroblob(40000)", "update item set stock = #", "insert into event(v) values(zeroblob(3000000))",
	} {
		if got, want := safeFrom(0, text, i%2 == 0), safeFrom(noViews, text, i%2 == 0); got != want {
			t.Errorf("%s: the transaction keeps the lock after %d statements, want %d", text, got, want)
		}
	}
}

// Without the write lock, a statement waits for writers whose changes no view can know.
func TestViewsWaitForOtherWriters(t *testing.T) {
	t.Parallel()
	e, l := openShop(t, Config{}, 0)
	for name, other := range map[string]func(){
		"a script that is about to be proposed": func() { e.txns.Reservations() },
		"a pending script":                      func() { l.expect(e, l.script("insert into t values(1)")) },
		"an exclusive transaction":              func() { l.begin(e) },
	} {
		x := l.beginOnView(e)
		other()
		x.SetRequest(txn.Request{IsUnlocked: true})
		if _, err := x.try("insert into sale(item) values(1)"); !errors.Is(err, txn.ErrNeedsLock) {
			t.Errorf("beside %s: %v", name, err)
		}
		l.must(e, "insert into t values(1)")
	}
}

// faultSwitch is a Config.Fault that a test can replace.
type faultSwitch struct {
	atomic.Pointer[func(sqlite.FaultOp) int]
}

func (s *faultSwitch) set(f func(sqlite.FaultOp) int) { s.Store(&f) }

func (s *faultSwitch) fault(op sqlite.FaultOp, _ string, _ int64, _ int) int {
	if f := s.Load(); f != nil {
		return (*f)(op)
	}
	return 0
}

// atViewRead calls f before the nth read of a view from now on, and lets that read return its code.
//
// Reads of the writer must not count, because it holds its lock, for which f may wait. It can read at any time: a
// parallel test that is short of memory empties all caches of the process.
func (s *faultSwitch) atViewRead(e *Engine, n int, f func() int) {
	s.set(func(op sqlite.FaultOp) int {
		if op == sqlite.FaultRead && e.txns.Views().IsBusy() {
			n--
		}
		if n > 0 {
			return 0
		}
		s.Store(nil)
		return f()
	})
}

// A commit at any read of a view, also while it takes its snapshot, is never lost.
func TestCommitsDuringSnapshots(t *testing.T) {
	t.Parallel()
	var disk faultSwitch
	e, l := openShop(t, Config{Fault: disk.fault}, 0)
	l.beginOnView(e).Kill(context.Canceled)
	random, added := rand.New(rand.NewPCG(*workloadSeed, 0)), 0
	for range 100 {
		id := 1 + random.IntN(3000)
		add := func() int {
			added++
			l.must(e, numbered("update item set stock = stock + 1 where id = #", id))
			return 0
		}
		add() // the view has to read all pages again
		x := l.beginConcurrent(e)
		disk.atViewRead(e, 1+random.IntN(4), add)
		stock := x.must(numbered("select stock from item where id = #", id))
		if disk.Swap(nil) != nil {
			t.Fatal("the view has read too few pages")
		}
		x.must(numbered("update item set stock = "+stock+" + 1 where id = #", id))
		x.finish()
		added++
	}
	l.apply(e)
	if got := rowsOf(t, e, "select sum(stock) from item"); got != strconv.Itoa(added) {
		t.Errorf("%s of %d updates are stored", got, added)
	}
}

// No client notices a failed read of a view.
func TestViewsHideFailedReads(t *testing.T) {
	t.Parallel()
	var disk faultSwitch
	e, l := openShop(t, Config{Fault: disk.fault}, 0)
	for n := 1; disk.Swap(nil) == nil; n++ {
		l.must(e, "update item set stock = 0 where id = 1")
		e.txns.Views().Reclaim()
		x := l.beginConcurrent(e)
		disk.atViewRead(e, n, func() int { return 266 }) // SQLITE_IOERR_READ
		x.must("update item set stock = stock + 1 where id = 1")
		unused := disk.Swap(nil)
		commitOnce(x)
		disk.Store(unused)
	}
}

// The changes of a view stay in memory, also beyond the size of its cache, and so do its journals.
func TestViewsWriteToNoFile(t *testing.T) {
	t.Parallel()
	var disk faultSwitch
	e, l := openShop(t, Config{Fault: disk.fault}, 0)
	x := l.beginOnView(e)
	disk.set(func(op sqlite.FaultOp) int {
		if op != sqlite.FaultRead {
			t.Errorf("the view has asked for a %v", op)
		}
		return 0
	})
	x.SetRequest(txn.Request{IsUnlocked: true})
	for range 12 {
		x.must("insert into t values(randomblob(100000))")
	}
	x.must("savepoint s; update t set a = randomblob(100000) where rowid < 3; rollback to s")
	if _, err := x.try("insert or rollback into item(id) values(1)"); !errors.Is(err, txn.ErrNeedsLock) {
		t.Errorf("an error on the view: %v", err)
	}
	e.txns.Views().Reclaim()
	disk.Store(nil)
	commitOnce(x)
}

// The write-ahead log is reset at each checkpoint, although there is always an old and a new snapshot.
func TestViewsKeepNoLog(t *testing.T) {
	t.Parallel()
	e, l := openShop(t, Config{}, 0)
	idle, busy := l.beginOnView(e), l.beginOnView(e)
	for range 40 {
		fill(l, e, 1)
		for e.checkpointer.IsRunning() {
			time.Sleep(time.Millisecond)
		}
		frames, moved := noop(t, e)
		if frames*writer.FrameBytes > checkpoint.Bytes*5/4 {
			t.Fatalf("the log has %d frames", frames)
		}
		if _, isIdle := e.checkpointer.Next(); !isIdle && moved < frames/2 {
			t.Fatalf("the applier has to move %d of %d frames", frames-moved, frames)
		}
		next := l.beginOnView(e)
		busy.Kill(context.Canceled)
		busy = next
	}
	commitOnce(idle)
}

// Entries and checkpoints continue while the read of a view hangs, and an endless query leaves its view.
func TestViewsStallNoApplier(t *testing.T) {
	t.Parallel()
	var disk faultSwitch
	e, l := openShop(t, Config{Fault: disk.fault}, 0)
	x := l.beginOnView(e)
	hangs, resume := make(chan struct{}), make(chan struct{})
	disk.atViewRead(e, 1, func() int {
		close(hangs)
		<-resume
		return 0
	})
	var client sync.WaitGroup
	client.Go(func() {
		if _, err := x.try("select stock from item where id = 2000"); err != nil {
			t.Error(err)
		}
	})
	<-hangs
	fill(l, e, 18)
	settle(l, e)
	close(resume)
	client.Wait()
	commitOnce(x)

	x = l.beginOnView(e)
	x.SetRequest(txn.Request{IsUnlocked: true})
	_, err := x.try("with recursive n(i) as (select 1 union all select i + 1 from n) select count(*) from n")
	if !errors.Is(err, txn.ErrNeedsLock) || x.WantsView("select 1") {
		t.Errorf("an endless query on a view: %v", err)
	}
}

// A restore closes the views, and ends their transactions with a conflict.
func TestRestoreClosesViews(t *testing.T) {
	t.Parallel()
	e, l := openShop(t, Config{}, 0)
	x := l.beginOnView(e)
	l.restore(prepare(t, foreign(t, nil, "create table item(id integer primary key, stock)",
		"insert into item values(1, 0)")))
	l.apply(e)
	if _, err := x.try("select 1"); !errors.Is(err, txn.ErrConflict) || e.txns.Views().Len() != 0 {
		t.Errorf("after the restore: %v, and %d views", err, e.txns.Views().Len())
	}
	commitOnce(l.beginOnView(e))
}

// Views count in the budget, leave a share to other users, and give way to requests and to idleness.
func TestMemoryOfViews(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		budget := memory.New(256 << 20)
		e, l := openShop(t, Config{Memory: budget}, 0)
		views, before := e.txns.Views(), budget.Requests.Used()
		expect := func(when string, want int) {
			t.Helper()
			if views.Len() != want || e.views.Used() != int64(want) {
				t.Errorf("%s: %d views count as %d, want %d", when, views.Len(), e.views.Used(), want)
			}
		}
		x := l.beginOnView(e)
		for range 30 {
			l.beginConcurrent(e).must("update item set stock = 2 where id = 2")
		}
		expect("with one user", 19)
		tenant := share.WithUser(t.Context(), share.NewUser("blog", ""))
		if _, _, err := l.beginConcurrent(e).Run(tenant, x.stamp(), "delete from t", new(model.Arguments)); err != nil {
			t.Fatal(err)
		}
		expect("with another user", 20)
		used, large := budget.Requests.Used()-before, budget.Capacity()-before-1<<20
		if used < 2<<20 || !budget.Requests.Take(large) {
			t.Fatalf("the views have taken %d bytes, and a large request has room for %d", used, budget.Room())
		}
		x.must("select 1")
		expect("beside a large request", 0)
		budget.Requests.Free(large)
		l.beginOnView(e)
		time.Sleep(31 * time.Second)
		expect("after a pause", 0)
		commitOnce(x)
	})
}

// The shortcut after a miss has the values of the session, also if no statement has run on the writer yet.
func TestMissKeepsSessionValues(t *testing.T) {
	t.Parallel()
	e, l := openShop(t, Config{}, 0)
	x := l.beginConcurrent(e)
	x.SetRequest(txn.Request{Provisional: true})
	if _, err := x.try("insert into sale(item) values(-1)"); model.SQLiteCode(err) != sqlite.CodeConstraint {
		t.Errorf("a row without its parent: %v", err)
	}
}

// Large values and large schemas would take too much memory if each view had them, so they stay on the writer.
func TestViewsStaySmall(t *testing.T) {
	t.Parallel()
	e, l := openShop(t, Config{}, 0)
	x := l.beginOnView(e)
	if got := x.must("select length(randomblob(3000000))"); got != "3000000" || txn.IsOnView(x.Transaction) {
		t.Errorf("a large value has %s bytes, on a view: %t", got, txn.IsOnView(x.Transaction))
	}
	commitOnce(x)
	l.beginOnView(e)
	for i := range 150 {
		l.script(numbered("create table t#(a unique, b unique, c unique)", i))
	}
	l.apply(e)
	x = l.beginConcurrent(e)
	x.must("delete from t")
	if txn.IsOnView(x.Transaction) {
		t.Error("a large schema has a view")
	}
}
