package engine

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/txn"
)

func TestConflicts(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name, first, other string
		conflicts          bool
	}{
		{"increments", "update t set n = n + 10 where id = 1", "update t set n = n + 20 where id = 1", false},
		{"a returned value", "update t set n = n + 10 where id = 1 returning n", "update t set n = 20 where id = 1", true},
		{"another row", "select n from t where id = 1", "update t set n = 20 where id = 2", false},
		{"a read row", "select n from t where id = 1", "update t set n = 20 where id = 1", true},
		{"a phantom", "select id from t where n > 5", "insert into t values(9, 9)", true},
		{"the number of rows", "update t set n = -n", "insert into t values(9, 9)", true},
		{"an error that is gone", "insert into t values(5, 1)", "delete from t where id = 1", true},
		{"an error that remains", "insert into t values(5, 1)", "delete from t where id = 2", false},
		{"another error", "insert into t values(5, 1)", "insert into t values(5, 5)", true},
		{"a new error", "insert into t values(5, 5)", "insert into t values(6, 5)", true},
		{"a new rollback", "insert or rollback into t values(5, 5)", "insert into t values(6, 5)", true},
		{"the error of a read", "select abs(-9223372036854775807 - n) from t where id = 1", "update t set n = 0 where id = 1", true},
		{"a reserved id that is taken", "insert into t(n) values(5)", "insert into t(n) values(6)", true},
		{"another last rowid", "insert or ignore into t(n) values(5)", "insert into t values(7, 6)", true},
		{"random numbers", "select random()", "insert into t values(9, 9)", false},
		{"the time", "select unixepoch('subsec')", "insert into t values(9, 9)", true},
		{"the date", "select date()", "insert into t values(9, 9)", false},
		{"a table that was missing", "select * from u", "create table u(a)", true},
	} {
		t.Run(c.name, func(t *testing.T) {
			e, l := openWithTable(t, nil)
			x := l.beginConcurrent(e)
			_, _ = x.try(c.first) // an error is a result too
			l.must(e, c.other)
			_, err := x.try("insert into t values(100, 100)")
			if errors.Is(err, txn.ErrConflict) != c.conflicts || !c.conflicts && err != nil || x.RolledBack() {
				t.Fatalf("got %v, rolled back by a statement: %t", err, x.RolledBack())
			}
			if !c.conflicts {
				x.finish()
				if r := l.one(e); r.Err != nil {
					t.Error(r.Err)
				}
			}
		})
	}
}

// An upsert never updates the row that has taken its reserved id, even if the last rowid does not show that.
func TestUpsertLosesItsID(t *testing.T) {
	t.Parallel()
	l, e := openAt(t, model.NewestVersion)
	l.must(e, "create table post(id integer primary key); create table note(id integer primary key, body)")
	x := l.beginConcurrent(e)
	x.must("insert into post default values")
	x.must("insert into note(body) values('own') on conflict (id) do update set body = excluded.body")
	l.must(e, "insert into note values(1, 'other')")
	if _, err := x.Finish(t.Context()); !errors.Is(err, txn.ErrConflict) {
		t.Errorf("the commit returns %v", err)
	}
}

func TestLongTransactionKeepsLock(t *testing.T) {
	t.Parallel()
	const count = "with recursive n(i) as (select 1 union all select i + 1 from n where i < %d) select count(*) from n"
	for _, c := range []struct {
		statement string
		repeats   bool
		after     int
	}{
		{"select 1", false, txn.MaxObserved},
		{"select 1", true, 130},
		{fmt.Sprintf(count, 10_000), true, 2},
		{"select zeroblob(40000)", true, 23},
		{"select zeroblob(2000000)", true, 2},
		{"create table if not exists u(a)", true, 1},
		{"select length(?)", true, 1},
	} {
		e, l := openWithTable(t, nil)
		x := l.beginConcurrent(e)
		var args []argument
		if c.statement == "select length(?)" {
			args = append(args, text(string(make([]byte, txn.MaxSmallBytes))))
		}
		n := 0
		for ; !x.KeepsLock() && n <= txn.MaxObserved; n++ {
			if c.repeats {
				l.must(e, "update t set n = n + 2")
			}
			x.must(c.statement, args...)
		}
		if _, err := e.Begin(model.SessionValues{}, x.stamp()); n != c.after || !errors.Is(err, txn.ErrTransactionOpen) {
			t.Errorf("%s: it keeps the lock after %d statements, want %d; another transaction gets %v", c.statement, n, c.after, err)
		}
	}
}

// A concurrent transaction commits at a time after that of the entries before it. It stores this time without a conflict, but
// does not pass a deadline.
func TestConcurrentTime(t *testing.T) {
	t.Parallel()
	l, e := openAt(t, model.NewestVersion)
	l.must(e, "create table auction as select unixepoch('subsec') + 5 as ends; create table event(name, at default (unixepoch('subsec')))")
	note, bid := l.beginConcurrent(e), l.beginConcurrent(e)
	note.must("insert into event(name) values('note')")
	bid.must("insert into event(rowid, name) select 100, 'bid' from auction where unixepoch('subsec') < ends")
	l.time += 10e9
	l.must(e, "insert into event(rowid, name) values(50, 'closed')")
	if _, err := bid.Finish(t.Context()); !errors.Is(err, txn.ErrConflict) {
		t.Errorf("the commit of the late bid returns %v", err)
	}
	note.finish()
	l.apply(e)
	if got := rowsOf(t, e, "select name from event where at >= (select at from event where name = 'closed') order by name"); got != "closed note" {
		t.Errorf("since the end of the auction there are the events %q", got)
	}
}

// A concurrent transaction does not pass a deadline that another one has seen expire under the lock, also if that has changed nothing.
func TestConcurrentTimeAfterNoChange(t *testing.T) {
	t.Parallel()
	const expired = "unixepoch('subsec') >= (select ends from auction)"
	l, e := openAt(t, model.NewestVersion)
	l.must(e, "create table auction(ends); insert into auction values(0); create table bid(price)")
	for name, look := range map[string]func(){
		"a write without rows": func() { l.must(e, "delete from bid where "+expired) },
		"a read": func() {
			reader := l.begin(e)
			reader.must("select max(price) from bid where " + expired)
			reader.Kill(context.Canceled)
		},
	} {
		l.must(e, "update auction set ends = unixepoch('subsec') + 5")
		bid := l.beginConcurrent(e)
		bid.must("insert into bid select 20 where not " + expired)
		l.time += 10e9
		look()
		if _, err := bid.Finish(t.Context()); !errors.Is(err, txn.ErrConflict) {
			t.Errorf("after %s, the commit of the late bid returns %v", name, err)
		}
	}
}
