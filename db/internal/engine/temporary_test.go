package engine

import (
	"errors"
	"fmt"
	"strings"
	"testing"
)

// temporaryObjects creates one object of each kind. The table hides one of the main database.
const temporaryObjects = `create temp table t(id integer primary key autoincrement, a, b default 'temporary'); create index t_a on t(a);
	create temp view v as select b from t; create temp trigger r after insert on main.t begin insert into t(a) values(new.a); end`

// A transaction uses its temporary objects, and a rollback to a savepoint removes those that were created after it.
func TestTemporaryInTransaction(t *testing.T) {
	t.Parallel()
	e := openEngine(t, Config{})
	l := newLog(t)
	l.must(e, "create table t(a); insert into t values(1)")
	x := l.begin(e)
	if got := x.must("select count(*) from sqlite_temp_schema"); got != "0" {
		t.Errorf("%s temporary objects exist", got)
	}
	x.must("savepoint s; " + temporaryObjects + "; rollback to s")
	if got := x.must("select * from t"); got != "1" {
		t.Errorf("after the rollback the table contains %s", got)
	}
	x.must(temporaryObjects)
	x.must("insert into main.t values(2); insert into t(a) values(3); update t set a = a * 10; create temp table copy as select * from t")
	const query = "select (select group_concat(id || a) from copy), (select count(*) from v), (select group_concat(a) from main.t)"
	if got := x.must(query); got != "120,230|2|1,2" {
		t.Errorf("the transaction sees %s", got)
	}
	x.must("insert into main.t select id from copy; drop view v; drop trigger r; drop table temp.t")
	x.finish()
	if r := l.one(e); r.Err != nil {
		t.Fatal(r.Err)
	}
	if got := rowsOf(t, e, "select group_concat(a), (select count(*) from sqlite_temp_schema) from t"); got != "1,2,1,2|0" {
		t.Errorf("after the commit the table contains %s", got)
	}
}

// However a transaction or an entry ends, its temporary objects and their memory are released, and the next one does not
// see them. The test runs alone: SQLite passes cached pages on to any connection of the process, with their charge.
func TestTemporaryObjectsEnd(t *testing.T) {
	e := openEngine(t, Config{})
	l := newLog(t)
	l.must(e, "create table t(a unique); insert into t values(1)")
	const large = "; insert into t(a) with recursive n(i) as (select 1 union all select i + 1 from n where i < 1000) select randomblob(1000) from n"
	inTransaction := func(end func(x *interactive)) func() {
		return func() {
			x := l.begin(e)
			x.must(temporaryObjects + large)
			end(x)
		}
	}
	used := e.config.Memory.Writer.Used()
	for name, run := range map[string]func(){
		"an entry":                 func() { l.must(e, temporaryObjects+large) },
		"an entry that fails":      func() { l.run(e, temporaryObjects+large+"; insert into absent values(1)") },
		"an entry that rolls back": func() { l.run(e, temporaryObjects+large+"; insert or rollback into main.t values(1)") },
		"a commit": inTransaction(func(x *interactive) {
			x.must("create temp table other as select * from t; drop table temp.t")
			x.finish()
			l.apply(e)
		}),
		"a refused commit": inTransaction(func(x *interactive) {
			if _, err := x.Finish(t.Context()); err == nil {
				t.Error("the temporary table hides a real one, and the transaction ends")
			}
		}),
		"a rollback":                  inTransaction(func(x *interactive) { x.Kill(errors.New("rolled back")) }),
		"a statement that rolls back": inTransaction(func(x *interactive) { x.try("insert or rollback into main.t values(1)") }),
		"another entry":               inTransaction(func(*interactive) { l.must(e, "select 1") }),
	} {
		run()
		if writerOf(e).Conn.HasTemporary() {
			t.Errorf("after %s the temporary database exists", name)
		}
		if now := e.config.Memory.Writer.Used(); now > used+500_000 {
			t.Errorf("after %s SQLite uses %d bytes, and %d before", name, now, used)
		}
		if got := l.must(e, "delete from t where a <> 1; insert into t values(2)", "select count(*), (select count(*) from temp.sqlite_schema) from t"); string(got.Statements[2].Rows) != string(row(integer(2), integer(0))) {
			t.Errorf("after %s the table contains %q", name, got.Statements[2].Rows)
		}
	}
}

// A prepared statement does not refer to a table that a temporary one hides, and the other way round.
func TestTemporaryObjectsOfPreparedStatements(t *testing.T) {
	t.Parallel()
	e := openEngine(t, Config{})
	l := newLog(t)
	l.must(e, "create table t(a); insert into t values('main')")
	const query = "select * from t"
	var got []string
	for range 2 {
		for _, first := range []string{"select 1", "create temp table t(x, y); insert into t values('x', 'y')"} {
			r := l.must(e, first, query)
			last := r.Statements[len(r.Statements)-1]
			got = append(got, last.Columns[0].Name)
			if len(last.Columns) != strings.Count(first, ",")/2+1 {
				t.Errorf("after %q: columns %v", first, last.Columns)
			}
		}
	}
	if names := strings.Join(got, " "); names != "a x a x" {
		t.Errorf("the queries returned the columns %s", names)
	}
}

// Views in the temporary database count for the limit of a statement's size.
func TestTemporaryViewsExpand(t *testing.T) {
	t.Parallel()
	e := openEngine(t, Config{})
	l := newLog(t)
	text := "create temp view v0 as select 1 as a;"
	for i := range 20 {
		text += fmt.Sprintf("create temp view v%d as select * from v%d union all select * from v%[2]d;", i+1, i)
	}
	if r := l.run(e, text+"select * from v20"); r.Err == nil || !strings.Contains(r.Err.Error(), "max_expansion") {
		t.Errorf("the result is %v", r.Err)
	}
}
