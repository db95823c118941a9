package txn_test

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/txn"
	"github.com/rsqld/rsqld/db/sqlite"
)

var seed = flag.Uint64("seed", 1, "the seed of the comparisons with SQLite")

// run returns the packed rows of a statement.
func (d *database) run(x *txn.Transaction, sql string) (rows []byte, err error) {
	r, _, err := x.Run(d.t.Context(), txn.StepOptions{}, sql, new(model.Arguments))
	if r.Rows != nil {
		d.check(r.Rows.Each(func(row []byte) error { rows = append(rows, row...); return nil }))
		d.check(r.Rows.Close())
	}
	return rows, err
}

// try runs a statement after an entry of another writer.
func (d *database) try(x *txn.Transaction, sql string) error {
	d.repeat(true)
	_, err := d.run(x, sql)
	return err
}

// After a read has become false, only statements with provisional results succeed, and nothing that is final does.
func TestShortcutsAreValidated(t *testing.T) {
	d := open(t, 5)
	txn.SetViewAfter(d.Manager, math.MaxInt)
	d.script(`create table seen(n); insert into seen values(0); create table free(a unique); insert into free values(1);
create table fires(a); create trigger f after insert on fires begin delete from t; end;
create virtual table words using fts5(a)`)
	const write = "insert into free values(2)"
	ends := map[string]func(*txn.Transaction) error{
		"commit":   func(x *txn.Transaction) error { _, err := x.Finish(t.Context()); return err },
		"rollback": func(x *txn.Transaction) error { return x.Validate(t.Context()) },
		"error":    func(x *txn.Transaction) error { return d.try(x, "select abs(-9223372036854775808)") },
	}
	for _, test := range []struct {
		sql, first       string
		reads            int
		isFinal, isTaken bool
	}{
		{sql: write, isTaken: true},
		{sql: write, first: "select 1", isTaken: true},
		{sql: write + " returning a", isTaken: true},
		{sql: "update free set a = 3", isTaken: true},
		{sql: "delete from free", isTaken: true},
		{sql: "insert into free select count(*) + 5 from t", isTaken: true},
		{sql: "update seen set n = -1", isTaken: true},
		{sql: "insert into fires values(1)", isTaken: true},
		{sql: "insert into words values(1)", isTaken: true},
		{sql: "select * from t, seen", isTaken: true},
		{sql: "select * from t, seen", first: "select 1"},
		{sql: "select * from t, seen", first: "delete from t"}, // it has changed no row
		{sql: "select * from t, seen", isFinal: true},
		{sql: write, isFinal: true},
		{sql: write, reads: txn.MaxObserved - 3}, // it would keep the lock
		{sql: "insert into free values(1)"},
		{sql: "insert or rollback into free values(1)"},
		{sql: "insert or fail into free values(2), (1)"},
		{sql: "insert into missing values(1)"},
		{sql: "delete from free where a = 9 returning a"},
		{sql: "insert into free with recursive n(i) as (select 2 union all select i + 1 from n) select max(i) from n"},
	} {
		for name, end := range ends {
			x := d.begin(true, model.SessionValues{})
			x.SetRequest(txn.Request{Provisional: !test.isFinal})
			d.check(d.try(x, cmp.Or(test.first, "insert into t values(1)")))
			for range 1 + test.reads {
				_, err := d.run(x, "select n from seen")
				d.check(err)
			}
			d.script("update seen set n = n + 1")
			err := d.try(x, test.sql)
			if (err == nil) != test.isTaken || x.IsValidated() == test.isTaken {
				t.Errorf("%+v: got %v, validated: %t", test, err, x.IsValidated())
			}
			if err := end(x); !errors.Is(err, txn.ErrConflict) {
				t.Errorf("%+v: the %s returns %v", test, name, err)
			}
			x.Kill(context.Canceled)
		}
	}
}

// Beside a writer of another table, a transaction has the results of plain SQLite, and no conflict.
func TestShortcutsSameAsSQLite(t *testing.T) {
	sameAsSQLite(t, math.MaxInt, 50, func(x *txn.Transaction) bool { return !x.IsValidated() })
}

// Its transactions are short, because errors and virtual tables soon end the use of views.
func TestViewsSameAsSQLite(t *testing.T) { sameAsSQLite(t, 0, 12, txn.IsOnView) }

// sameAsSQLite runs random transactions of a length. isTested reports whether a statement has taken the tested way.
func sameAsSQLite(t *testing.T, viewAfter, length int, isTested func(*txn.Transaction) bool) {
	const schema = `create table parent(id integer primary key, n); create table log(id integer primary key autoincrement, n);
create table kid(id integer primary key, parent references parent on delete cascade, n); create index by_n on kid(n);
create table total(n); insert into total values(0); create view sums as select sum(n) from kid union all select n from total;
create trigger counts after update on parent begin update total set n = n + new.n; end;
create trigger echo after update on total when new.n % 4 > 0 begin update total set n = n + 1; end;
create virtual table words using fts5(a)`
	texts := strings.Split(`insert into parent values(#, #)
insert or ignore into parent values(#, changes()), (#, last_insert_rowid())
replace into parent values(#, #) returning id
update parent set n = n + # where id <= #
delete from parent where id = #
insert into kid(parent, n) values(#, #) returning id
insert or fail into kid values(#, null, 1), (#, null, 2)
update kid set n = (select n from total) where parent = #
insert into log(n) select count(*) from kid
insert into log(n) values(total_changes()) on conflict (id) do update set n = 0 returning id, n
with old as (select min(id) from log) delete from log where id in old returning n
select count(*) from words where a match 'w*'
select count(*) from kid where n = #
select * from sums
select * from log
select * from sqlite_sequence
select changes(), last_insert_rowid()
savepoint s
release s`, "\n")
	// After these, few statements take a shortcut.
	late := []string{"insert into words select 'w' || max(n) from log", "pragma recursive_triggers = 1", "rollback to s"}
	random, tested := rand.New(rand.NewPCG(*seed, 0)), 0
	d, v := open(t, model.NewestVersion), model.SessionValues{ForeignKeys: true}
	d.script(schema)
	txn.SetViewAfter(d.Manager, viewAfter)
	// A statement journal makes FTS5 write its pending rows, which changes() counts. So both sides need the same journals.
	plain, err := sqlite.Open(":memory:", sqlite.Options{Create: true, WholeStatements: true})
	d.check(err)
	defer func() { d.check(plain.Close()) }()
	plain.SetAuthorizer("all", func(sqlite.Action) (permit sqlite.Decision) { return permit })
	d.check(plain.Exec("pragma foreign_keys = on;" + schema))
	for range 600 / length {
		x := d.begin(true, v)
		x.SetRequest(txn.Request{Provisional: true})
		d.check(plain.Exec("pragma recursive_triggers = off; begin"))
		plain.SetCounters(sqlite.Counters{})
		for i := range length {
			text := texts[random.IntN(len(texts))]
			if i == length*7/10 {
				text = late[random.IntN(len(late))]
			}
			for strings.Contains(text, "#") {
				text = strings.Replace(text, "#", fmt.Sprint(random.IntN(4)), 1)
			}
			d.repeat(true)
			got, err := d.run(x, text)
			want, wantErr := rowsOf(plain, text)
			if (err == nil) != (wantErr == nil) || err == nil && !bytes.Equal(got, want) {
				t.Fatalf("seed %d: %s returns %x, %v, want %x, %v", *seed, text, got, err, want, wantErr)
			}
			if isTested(x) {
				tested++
			}
		}
		d.apply(d.finish(x, v))
		d.check(plain.Exec("commit"))
	}
	if tested < 100 {
		t.Errorf("only %d statements took the tested way", tested)
	}
}

// rowsOf returns the packed rows of a statement.
func rowsOf(conn *sqlite.Conn, text string) (rows []byte, err error) {
	stmt, _, err := conn.Prepare(text)
	if err != nil {
		return nil, err
	}
	defer stmt.Release()
	err = model.Drain(stmt, func() error {
		rows = model.AppendRow(rows, stmt, stmt.ColumnCount())
		return nil
	})
	return rows, err
}

// An open SQLite transaction would keep the WAL from being reset.
func TestEndAfterShortcutClosesSQLiteTransaction(t *testing.T) {
	d := open(t, model.NewestVersion)
	x := d.begin(true, model.SessionValues{})
	x.SetRequest(txn.Request{Provisional: true})
	d.check(errors.Join(d.try(x, "insert into t values(1)"), d.try(x, "select * from t")))
	x.Kill(context.Canceled)
	h := d.Lock(txn.Keep)
	defer h.Unlock()
	if isClosed := h.Writer().Conn.Autocommit(); x.IsValidated() || !isClosed {
		t.Errorf("validated: %t, closed: %t", x.IsValidated(), isClosed)
	}
}

// A shortcut sees the counters of the earlier statements, but not those of a shortcut that was undone.
func TestShortcutsKeepSessionValues(t *testing.T) {
	d := open(t, 5)
	d.script("create table a(id integer primary key); create table b(id integer primary key); create table c(n unique)")
	x := d.begin(true, model.SessionValues{})
	x.SetRequest(txn.Request{Provisional: true})
	d.check(d.try(x, "insert into t(rowid, a) values(6, 1), (7, 2)"))
	d.check(d.try(x, "insert into a values(10 * last_insert_rowid() + changes())"))
	if d.try(x, "insert or fail into c values(1), (1)") == nil {
		t.Error("a duplicate was inserted")
	}
	d.check(d.try(x, "insert into b select 10 * 72 + total_changes()"))
	if x.IsValidated() {
		t.Error("the last statement took no shortcut")
	}
	d.apply(d.finish(x, model.SessionValues{}))
	if got := d.number(d.script("select 1000 * a.id + b.id from a, b, c").Rows); got != 72_724 {
		t.Errorf("got %d, want 72724", got)
	}
}

// A shortcut does not skip the transaction's own change of the database header.
func TestShortcutsSeeUserVersion(t *testing.T) {
	for _, query := range []string{"select user_version from pragma_user_version", "pragma user_version"} {
		d := open(t, 5)
		x := d.begin(true, model.SessionValues{})
		x.SetRequest(txn.Request{Provisional: true})
		d.check(d.try(x, "pragma user_version=5"))
		d.script("insert into t(a) values(1)")
		d.check(d.try(x, query))
		d.apply(d.finish(x, model.SessionValues{})) // another result of the query would be a conflict
	}
}
