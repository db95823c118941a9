package txn_test

import (
	"context"
	"errors"
	"testing"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/txn"
)

// try runs a statement after an entry of another writer.
func (d *database) try(x *txn.Transaction, sql string) error {
	d.repeat(true)
	r, _, err := x.Run(d.t.Context(), txn.StepOptions{}, sql, new(model.Arguments))
	if r.Rows != nil {
		d.check(r.Rows.Close())
	}
	return err
}

// After a read has become false, only a provisional write to other tables succeeds, and nothing after it does.
func TestShortcutsAreValidated(t *testing.T) {
	d := open(t, 5)
	d.script(`create table seen(n); insert into seen values(0); create table free(a unique); insert into free values(1);
create table fires(a); create trigger f after insert on fires begin delete from t; end;
create virtual table words using fts5(a)`)
	const write = "insert into free values(2)"
	ends := map[string]func(*txn.Transaction) error{
		"commit":   func(x *txn.Transaction) error { _, err := x.Finish(t.Context()); return err },
		"rollback": func(x *txn.Transaction) error { return txn.Validate(t.Context(), x) },
		"read":     func(x *txn.Transaction) error { return d.try(x, "select 1") },
	}
	for _, test := range []struct {
		sql              string
		reads            int
		isFinal, isTaken bool
	}{
		{sql: write, isTaken: true},
		{sql: "update free set a = 3", isTaken: true},
		{sql: "delete from free", isTaken: true},
		{sql: write, isFinal: true},
		{sql: write, reads: txn.MaxObserved - 3}, // it would keep the lock
		{sql: write + " returning a"},
		{sql: "insert into free values(1)"},
		{sql: "insert or rollback into free values(1)"},
		{sql: "insert or fail into free values(2), (1)"},
		{sql: "insert into missing values(1)"},
		{sql: "delete from free where a = 9"},
		{sql: "insert into free select count(*) + 5 from t"},
		{sql: "update seen set n = -1"},
		{sql: "insert into fires values(1)"},
		{sql: "insert into words values(1)"},
		{sql: "insert into free with recursive n(i) as (select 2 union all select i + 1 from n) select max(i) from n"},
	} {
		for name, end := range ends {
			x := d.begin(true, model.SessionValues{})
			txn.SetRequest(x, txn.Request{Provisional: !test.isFinal})
			d.check(d.try(x, "insert into t values(1)"))
			for range 1 + test.reads {
				d.check(d.try(x, "select n from seen"))
			}
			d.script("update seen set n = n + 1")
			err := d.try(x, test.sql)
			if (err == nil) != test.isTaken || txn.IsValidated(x) == test.isTaken {
				t.Errorf("%+v: got %v, validated: %t", test, err, txn.IsValidated(x))
			}
			if err := end(x); !errors.Is(err, txn.ErrConflict) {
				t.Errorf("%+v: the %s returns %v", test, name, err)
			}
			x.Kill(context.Canceled)
		}
	}
}

// A shortcut sees the counters of the earlier statements, but not those of a shortcut that was undone.
func TestShortcutsKeepSessionValues(t *testing.T) {
	d := open(t, 5)
	d.script("create table a(id integer primary key); create table b(id integer primary key); create table c(n unique)")
	x := d.begin(true, model.SessionValues{})
	txn.SetRequest(x, txn.Request{Provisional: true})
	d.check(d.try(x, "insert into t(rowid, a) values(6, 1), (7, 2)"))
	d.check(d.try(x, "insert into a values(10 * last_insert_rowid() + changes())"))
	if d.try(x, "insert or fail into c values(1), (1)") == nil {
		t.Error("a duplicate was inserted")
	}
	d.check(d.try(x, "insert into b select 10 * 72 + total_changes()"))
	if txn.IsValidated(x) {
		t.Error("the last statement took no shortcut")
	}
	d.apply(d.finish(x, model.SessionValues{}))
	if got := d.number(d.script("select 1000 * a.id + b.id from a, b, c").Rows); got != 72_724 {
		t.Errorf("got %d, want 72724", got)
	}
}
