package engine

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/internal/changes"
	"github.com/rsqld/rsqld/db/internal/command/commandpb"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/transport/wire"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// recorded returns the events of the entries from an index to the last applied one.
func recorded(t testing.TB, e *Engine, from raft.Index) (events [][]any) {
	t.Helper()
	r, err := e.Changes().Read(uint64(from))
	if err != nil {
		t.Fatal(err)
	}
	for last := uint64(0); last < uint64(e.Applied()); {
		f, err := r.Next(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		for rest := f.Events; len(rest) > 0; {
			var event changes.Event
			if event, rest, err = changes.CutEvent(rest); err != nil {
				t.Fatal(err)
			}
			if event.Index < uint64(from) {
				continue
			}
			values, err := wire.DecodeRows(event.Packed, changes.Fields, 1)
			if err != nil {
				t.Fatal(err)
			}
			for i := 3; i <= 6; i++ {
				if packed, is := values[0][i].([]byte); is {
					count, _ := wire.CountValues(packed)
					list, err := wire.DecodeRows(packed, count, 1)
					if err != nil {
						t.Fatal(err)
					}
					values[0][i] = list[0]
				}
			}
			events = append(events, values[0])
		}
		last = max(last, f.Last)
	}
	return events
}

// recordedIn returns the events of a closed replica.
func recordedIn(t testing.TB, o outcome) [][]any {
	t.Helper()
	return recorded(t, openEngine(t, Config{Dir: filepath.Dir(filepath.Dir(o.file))}), 2)
}

// eventText returns events in a short form, without their indexes and columns.
func eventText(events [][]any) string {
	var list []string
	for _, e := range events {
		switch e[1] {
		case changes.Insert:
			list = append(list, fmt.Sprint("+", e[2], e[6]))
		case changes.Delete:
			list = append(list, fmt.Sprint("-", e[2], e[5]))
		case changes.Update:
			list = append(list, fmt.Sprint(e[2], e[5], e[6]))
		default:
			list = append(list, strings.TrimSpace(fmt.Sprintln(e[1], e[7])))
		}
	}
	return strings.Join(list, " ")
}

// The events of an entry are the rows that it has changed, in their order.
func TestChanges(t *testing.T) {
	t.Parallel()
	e, l := openEngine(t, Config{}), newLog(t)
	l.bootstrap(map[string]string{model.SettingKeepChanges: "1h"})
	l.must(e, `create table t(id integer primary key, a);
		create table plain(a, rowid, g as (a + 1), s as (a + 2) stored);
		create table w(b, a, v unique on conflict replace, g as (v || '!') stored, primary key(a, b)) without rowid;
		create table u(k text primary key on conflict replace, v unique);
		create table parent(id integer primary key); create table child(p references parent on delete cascade on update cascade);
		create table seen(what); create trigger see after insert on t when new.a = 'seen' begin insert into seen values(new.id); end;
		create virtual table ft using fts5(body); create virtual table rt using rtree(id, x0, x1);
		create table auto(id integer primary key autoincrement)`)
	for _, test := range []struct{ sql, want string }{
		{"insert into t values(1, 'a'), (2, x'00'), (3, null), (4, 1.5)", "+t[1 a] +t[2 [0]] +t[3 <nil>] +t[4 1.5]"},
		{"update t set a = a || '!' where id = 1; update t set id = 9 where id = 2", "t[1 a] [1 a!] t[2 [0]] [9 [0]]"},
		{"delete from t", "-t[1 a!] -t[3 <nil>] -t[4 1.5] -t[9 [0]]"},
		{"insert into t select value, 1 from json_each('[1,2]'); replace into t values(2, 2)", "+t[1 1] +t[2 1] -t[2 1] +t[2 2]"},
		{"insert into t values(1, 5) on conflict do update set a = excluded.a; insert or ignore into t values(1, 6)", "t[1 1] [1 5]"},
		{"insert into plain(a, rowid) values(1, 'r'); update plain set a = 2; delete from plain", "+plain[1 1 r] plain[1 1 r] [1 2 r] -plain[1 2 r]"},
		{"insert into w(a, b, v) values(1, 2, 3), (4, 5, 6); update w set v = 7 where a = 1", "+w[2 1 3] +w[5 4 6] w[2 1 3] [2 1 7]"},
		{"update w set a = 3 where a = 1; insert into w(a, b, v) values(8, 8, 6)", "w[2 1 7] [2 3 7] -w[5 4 6] +w[8 8 6]"},
		{"delete from w", "-w[8 8 6] -w[2 3 7]"},
		{"insert into u values('a', 1), ('b', 2); insert or replace into u values('a', 2)", "+u[a 1] +u[b 2] -u[b 2] -u[a 1] +u[a 2]"},
		{"insert into parent values(1), (2); insert into child values(1), (1), (2); update parent set id = 3 where id = 2", "+parent[1] +parent[2] +child[1 1] +child[2 1] +child[3 2] parent[2] [3] child[3 2] [3 3]"},
		{"delete from parent where id = 1", "-parent[1] -child[1 1] -child[2 1]"},
		{"insert into t values(7, 'seen')", "+t[7 seen] +seen[1 7]"},
		{"insert into ft values('text'); insert into rt values(1, 2, 3); insert into ft(ft) values('optimize'); delete from ft", ""},
		{"insert into auto default values; analyze; drop table sqlite_stat1", "+auto[1]"},
		{"insert into t values(20, 1); insert into t values(20, 2)", ""},
		{"insert or fail into t values(30, 1), (30, 2)", "+t[30 1]"},
		{"insert into t values(31, 1), (31, 2)", ""},
		{"insert or rollback into t values(31, 1), (31, 2)", ""},
		{"create table made as select a, 'x' as rowid from t where id > 6", "schema CREATE TABLE made(a,rowid) +made[1 seen x] +made[2 1 x]"},
		{"create table if not exists made as select 1; alter table made add column c default 5; update made set c = 6 where a = 1; drop table made",
			"schema alter table made add column c default 5; made[2 1 x 5] [2 1 x 6] schema drop table made"},
		{"create temp table z(a); insert into z values(1); insert into t select 40, a from z; drop table z", "+t[40 1]"},
		{"insert into t values(50, zeroblob(3)); delete from t where id > 30", "+t[50 [0 0 0]] -t[40 1] -t[50 [0 0 0]]"},
	} {
		from := l.next()
		l.run(e, test.sql)
		if got := eventText(recorded(t, e, from)); got != test.want {
			t.Errorf("%s\n got %s\nwant %s", test.sql, got, test.want)
		}
	}
	from := l.next()
	l.must(e, "insert into u values('c', 3)")
	if got := fmt.Sprint(recorded(t, e, from)); got != fmt.Sprintf("[[%d insert u [k v] [k] <nil> [c 3] <nil>]]", from) {
		t.Errorf("an event is %s", got)
	}
}

// The events of a transaction are those that its savepoints and failed statements have left.
func TestChangesOfTransaction(t *testing.T) {
	t.Parallel()
	e, l := openEngine(t, Config{}), newLog(t)
	l.bootstrap(map[string]string{model.SettingKeepChanges: "1h"})
	l.must(e, "create table t(id integer primary key)")
	from := l.next()
	x := l.begin(e)
	x.must("insert into t values(1); savepoint a; insert into t values(2); savepoint b; insert into t values(3); savepoint A; insert into t values(4)")
	x.must("rollback to a; insert into t values(5); release b; rollback to a; insert into t values(6)")
	if _, err := x.try("insert into t values(7), (6)"); err == nil {
		t.Fatal("a duplicate was accepted")
	}
	x.finish()
	l.apply(e)
	if got, want := eventText(recorded(t, e, from)), "+t[1] +t[6]"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

// Events have the columns that their table had at this moment, also after a change of the schema that was undone, and after a
// snapshot has replaced the database. SQLite often stores the new definition of a table where the old one was.
func TestChangesOfSchema(t *testing.T) {
	t.Parallel()
	e, behind, l := openEngine(t, Config{}), openEngine(t, Config{}), newLog(t)
	l.bootstrap(map[string]string{model.SettingKeepChanges: "1h"})
	l.must(e, "create table t(a, b); insert into t values(1, 2)")
	l.apply(behind)
	columns := func(of *Engine, sql string) string {
		t.Helper()
		from := l.next()
		l.must(e, sql)
		if of != e {
			l.apply(of)
		}
		text := ""
		for _, event := range recorded(t, of, from) {
			if event[1] != changes.Schema {
				text += fmt.Sprint(event[2], event[3], event[4])
			}
		}
		return text
	}
	expect := func(of *Engine, sql, want string) {
		t.Helper()
		if got := columns(of, sql); got != want {
			t.Errorf("%s: got %s, want %s", sql, got, want)
		}
	}
	expect(e, "insert into t values(1, 2); alter table t rename column b to c; update t set a = 3 where c = 2 and rowid = 1",
		"t[rowid a b] [rowid]t[rowid a c] [rowid]")
	expect(e, "alter table t add column d; delete from t where rowid = 1; alter table t drop column a; delete from t", "t[rowid a c d] [rowid]t[rowid c d] [rowid]")
	expect(e, "drop table t; create table t(k primary key, v); insert into t values(1, 2); alter table t rename to u; insert into u values(2, 3)", "t[k v] [k]u[k v] [k]")
	for i := range 5 {
		x := l.begin(e)
		x.must(fmt.Sprintf("create table x(undone%d, b); insert into x values(1, 2); savepoint s; drop table x; create table x(inner%[1]d, b)", i))
		x.must("insert into x values(1, 2); rollback to s; insert into x values(1, 2)")
		x.Kill(errors.New("undone"))
		expect(e, fmt.Sprintf("create table x(a%d, b); insert into x values(1, 2); drop table x", i), fmt.Sprintf("x[rowid a%d b] [rowid]", i))
	}
	l.must(e, "drop table u; create table t(after, image)")
	image := snapshotOf(t, e)
	if err := behind.set.Restore(image.Meta(), delivered(t, image, behind.config.SnapshotDir)); err != nil {
		t.Fatal(err)
	}
	expect(behind, "insert into t values(1, 2)", "t[rowid after image] [rowid]")
}

// applyEvents applies events to a copy that executes no triggers.
func applyEvents(t testing.TB, conn *sqlite.Conn, events [][]any) {
	t.Helper()
	for _, event := range events {
		var sql string
		var args []any
		where := func() {
			for i, key := range event[4].([]any) {
				for j, name := range event[3].([]any) {
					if name == key {
						sql += fmt.Sprintf("%s %q IS ?", []string{" WHERE", " AND"}[min(i, 1)], key)
						args = append(args, event[5].([]any)[j])
					}
				}
			}
		}
		names := func(format string) string {
			var list []string
			if event[3] != nil {
				for _, name := range event[3].([]any) {
					list = append(list, fmt.Sprintf(format, name))
				}
			}
			return strings.Join(list, ", ")
		}
		switch event[1] {
		case changes.Schema:
			if sql = event[7].(string); strings.HasPrefix(strings.ToLower(sql), "create trigger") || strings.HasPrefix(strings.ToLower(sql), "drop trigger") {
				continue
			}
		case changes.Insert:
			sql, args = fmt.Sprintf("INSERT INTO %q (%s) VALUES (%s)", event[2], names("%q"), strings.Repeat(", ?", len(event[3].([]any)))[2:]), event[6].([]any)
		case changes.Update:
			sql, args = fmt.Sprintf("UPDATE %q SET %s", event[2], names("%q = ?")), append(args, event[6].([]any)...)
			where()
		case changes.Delete:
			sql = fmt.Sprintf("DELETE FROM %q", event[2])
			where()
		}
		stmt, _, err := conn.Prepare(sql)
		if err == nil {
			if err = model.Bind(stmt, wire.AppendRow(nil, args)); err == nil {
				_, err = stmt.Step()
			}
			stmt.Release()
		}
		if err != nil || event[1] != changes.Schema && conn.Changes() != 1 {
			t.Fatalf("%s %v (event %v): %d rows, %v", sql, args, event, conn.Changes(), err)
		}
	}
}

// Replicas that apply the same log in different batches, with restarts and transactions in between, record the same events,
// and a copy to which they are applied has the same rows.
func TestEqualChanges(t *testing.T) {
	t.Parallel()
	l := hostileLog(t, 400, map[string]string{model.SettingKeepChanges: "1h"})
	var first outcome
	want := ""
	for _, r := range replicas[:3] {
		o := r.run(t, l)
		if o.err != nil {
			t.Fatal(o.err)
		}
		events := recordedIn(t, o)
		if want == "" {
			first, want = o, fmt.Sprint(events)
			mustEqualCopy(t, o.file, events)
		}
		if differs := l.difference(o, first); differs != "" || fmt.Sprint(events) != want {
			t.Errorf("replica %s has %d other events: %s", r.name, len(events), differs)
		}
	}
}

// mustEqualCopy applies events to an empty database and compares its tables with those of a file.
func mustEqualCopy(t testing.TB, file string, events [][]any) {
	t.Helper()
	var contents []string
	for _, path := range []string{file, ":memory:"} {
		conn, err := sqlite.Open(path, sqlite.Options{Create: path != file})
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		if path != file {
			applyEvents(t, conn, events)
		}
		var rows []byte
		for _, table := range []string{"t", "u", "w", "aborting", "parent", "child", "strict_child", "auto", "full", "g"} {
			rows = append(rows, "\n"+table...)
			err := model.Query(conn, "SELECT rowid, * FROM "+table+" ORDER BY rowid", func(s *sqlite.Stmt) error {
				rows = model.AppendRow(rows, s, s.ColumnCount())
				return nil
			})
			if err != nil {
				t.Fatal(err)
			}
		}
		contents = append(contents, string(rows))
	}
	if contents[0] != contents[1] || len(contents[0]) < 1000 {
		t.Errorf("the copy has other rows than the database:\n%.2000q\n%.2000q", contents[1], contents[0])
	}
}

// With the setting, SQLite deletes all rows of a table one by one. All replicas begin with it at the same entry, also those
// that have compiled the statement before, and in trials. Otherwise some would exceed the budget of the entry.
func TestChangesBeginEverywhere(t *testing.T) {
	t.Parallel()
	e, l := openEngine(t, Config{}), newLog(t)
	l.bootstrap(nil)
	fill := "insert into t select value from json_each('[' || replace(hex(zeroblob(2000)), '0000', '1,') || '1]')"
	l.must(e, "create table t(a)")
	l.must(e, fill)
	cheap := l.must(e, "delete from t").Steps
	l.must(e, fill)
	if r := l.configure(e, map[string]string{model.SettingKeepChanges: "1h"}); r.Err != nil {
		t.Fatal(r.Err)
	}
	restarted := openEngine(t, copyFiles(t, e))
	trial, err := e.Try(t.Context(), &commandpb.Command{Body: &commandpb.Command_Script{Script: &commandpb.Script{
		Statements: []*sqlpb.Statement{{Sql: "delete from t"}}}}})
	if err != nil {
		t.Fatal(err)
	}
	steps := l.must(e, "delete from t").Steps
	if again := l.apply(restarted)[0].Steps; steps < 2*cheap || again != steps || trial.Result.Steps != steps {
		t.Errorf("%d steps, after a restart %d, in a trial %d, without the setting %d", steps, again, trial.Result.Steps, cheap)
	}
	if got, again := recorded(t, e, e.Applied()), recorded(t, restarted, e.Applied()); len(got) != 1001 || len(again) != len(got) {
		t.Errorf("%d and %d events", len(got), len(again))
	}
}

// A snapshot leaves a gap, after which the changes continue. A restore is an event, and the setting outlives it.
func TestChangesAfterReplacement(t *testing.T) {
	t.Parallel()
	e, behind, l := openEngine(t, Config{}), openEngine(t, Config{}), newLog(t)
	l.bootstrap(map[string]string{model.SettingKeepChanges: "1h"})
	l.must(e, "create table t(a)")
	l.apply(behind)
	l.must(e, "insert into t values(1)")
	image := snapshotOf(t, e)
	if err := behind.set.Restore(image.Meta(), delivered(t, image, behind.config.SnapshotDir)); err != nil {
		t.Fatal(err)
	}
	var gone *changes.GoneError
	if _, err := behind.Changes().Read(uint64(e.Applied())); !errors.As(err, &gone) || gone.First != uint64(e.Applied())+1 {
		t.Errorf("the changes of a snapshot: %v", err)
	}
	l.restore(prepare(t, foreign(t, nil, "create table u(a)")))
	l.script("insert into u values(5)")
	for _, one := range []*Engine{e, behind} {
		l.apply(one)
		if got, want := eventText(recorded(t, one, one.Applied()-1)), "restore <nil> +u[1 5]"; got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
