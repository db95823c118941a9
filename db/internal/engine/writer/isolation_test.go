package writer

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/internal/command/commandpb"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/system"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/transport/wire"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// rehearsal is a writer that rolls back all its work.
type rehearsal struct {
	*Writer
	t *testing.T
}

// rehearse returns a new connection to a new database with a schema.
func rehearse(t *testing.T, version uint32, schema string) rehearsal {
	t.Helper()
	path, clock := filepath.Join(t.TempDir(), "db"), sqlite.NewClock()
	options := sqlite.WriterOptions(clock)
	config := Config{Clock: clock, Inherit: func(s *system.State) {
		s.Execution.Version, s.Limits.Version, s.Limits.MaxSteps = version, version, 200_000
		s.Limits.MaxStepsSet = true
		s.Limits = model.SettingsIn(model.DefaultDatabase, s.Limits, nil, nil)
	}}
	options.Create = true
	w, err := Open(path, options, config)
	if err != nil {
		t.Fatal(err)
	}
	w.committing = true
	if err := errors.Join(w.Conn.Exec("begin;"+schema+";commit"), w.Close()); err != nil {
		t.Fatal(err)
	}
	options.Create = false
	w, err = Open(path, options, config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := w.Close(); err != nil {
			t.Error(err)
		}
	})
	return rehearsal{w, t}
}

func (w rehearsal) undone(work func()) {
	committed := w.State
	if err := w.Begin(); err != nil {
		w.t.Fatal(err)
	}
	work()
	if err := w.RollBack(&committed); err != nil {
		w.t.Fatal(err)
	}
}

// asEntry returns the error of a script, or the columns and the rows of its last statement.
func (w rehearsal) asEntry(b model.Budget, sql string, args ...any) (answer string) {
	script := &commandpb.Script{Statements: []*sqlpb.Statement{{Sql: sql, Args: wire.AppendRow(nil, args)}}}
	w.undone(func() {
		r, err := w.run(1, &commandpb.Command{Body: &commandpb.Command_Script{Script: script}}, b)
		if err == nil {
			err = r.Err
		}
		if err != nil {
			answer = err.Error()
			return
		}
		last := r.Statements[len(r.Statements)-1]
		for _, c := range last.Columns {
			answer += c.Name + " "
		}
		if last.RowCount > 0 {
			rows, err := wire.DecodeRows(last.Rows, len(last.Columns), last.RowCount)
			if err != nil {
				w.t.Fatal(err)
			}
			answer += fmt.Sprint(rows)
		}
	})
	return answer
}

// asStep executes a statement in a transaction.
func (w rehearsal) asStep(foreignKeys bool, sql string, args ...any) (err error) {
	w.undone(func() {
		if err := w.BeginSteps(0, model.SessionValues{ForeignKeys: foreignKeys}); err != nil {
			w.t.Fatal(err)
		}
		s := &sqlpb.Statement{Sql: sql, Args: wire.AppendRow(nil, args)}
		_, err = w.ReplayStatement(s, func(*sqlite.Stmt) error { return nil })
	})
	return err
}

// In all versions, an entry has the result and the counts of a new connection after a transaction was rolled back.
func TestUsedConnection(t *testing.T) {
	t.Parallel()
	const text = "create virtual table f using fts5(a); insert into f values('x');"
	const viewed = `create table t(id integer primary key, a);
		with recursive n(i) as (select 1 union all select i + 1 from n where i < 300)
			insert into t select i, 'x w' || i || printf('%600s', '') from n;
		create view v as select id, lower(a) as a from t;
		create virtual table f using fts5(a, content=v, content_rowid=id);
		insert into f(f, rank) values('pgsz', 32); insert into f(f) values('rebuild')`
	const like, search = "update t set b = 1 where a like ?", "select length(a) from f('w1*') order by rank"
	const six = "select 1 a, 2 a, 3 a, 4 a, 5 a, 6 a, 7 a"
	for name, test := range map[string]struct {
		schema, before, entry, want string
		args                        []any
	}{
		"plan":       {"create table t(a text collate nocase primary key, b)", like, like, "", []any{"d/%"}},
		"cursor":     {text, "select * from f", "select f from f", "f [[1]]", nil},
		"read pages": {text, "select * from f('x')", "select f from f('*reads')", "f [[0]]", nil},
		"cascade of FTS5": {text + "create table c(p references f_content on delete cascade); insert into c values(1)",
			"delete from f", "delete from f; select count(*) n from c", "n [[0]]", nil},
		"cascade of R-tree": {`create virtual table r using rtree(id, a, b); insert into r values(1, 1, 1);
			create table c(p references r_rowid on delete cascade); insert into c values(1)`,
			"delete from r", "delete from r; select count(*) n from c", "n [[0]]", nil},
		"hidden function": {"create view v as select * from json_each", "select * from v",
			"create table json_each(mine); select * from v", "mine ", nil},
		"search of a view":  {viewed, search, search, "[604]", nil},
		"rebuild of a view": {viewed, "delete from f where rowid < 8", "insert into f(f) values('rebuild')", "", nil},
		"dropped content":   {viewed, search, "drop view v; delete from f where rowid = 1", "no such table", nil},
		"names":             {"", "select 1", "select * from (" + six + ")", "a:4 a:5 a:6 [[", nil},
		"names of a view":   {"create view v as " + six, "select 1", "pragma table_info(v)", "[6 a:6 ", nil},
		"written names": {`create table t(a, "a:20240101")`, "select 1", `select *, 1 "a:123456" from t`,
			"a a:20240101 a:123456 ", nil},
	} {
		for _, version := range []uint32{4, 5} {
			fresh, used := rehearse(t, version, test.schema), rehearse(t, version, test.schema)
			want := fresh.asEntry(model.Unlimited, test.entry, test.args...)
			if !strings.Contains(want, test.want) || test.want == "" && want != "" {
				t.Errorf("%s, version %d: got %q, want %q", name, version, want, test.want)
			}
			for range 3 {
				for _, foreignKeys := range []bool{false, true, false} {
					if err := used.asStep(foreignKeys, test.before, test.args...); err != nil {
						t.Fatalf("%s: %v", name, err)
					}
				}
				got := used.asEntry(model.Unlimited, test.entry, test.args...)
				if got != want || used.Counts() != fresh.Counts() {
					t.Errorf("%s, version %d: %q %+v, and on a new connection %q %+v",
						name, version, got, used.Counts(), want, fresh.Counts())
				}
			}
		}
	}
}

// A wrong foreign key to a shadow table gives the same error after the table was used without foreign keys.
func TestWrongKeyToShadowTable(t *testing.T) {
	t.Parallel()
	for parent, module := range map[string]string{
		"content": "fts5", "docsize": "fts5", "data": "fts5", "idx": "fts5", "rowid": "rtree",
	} {
		schema := fmt.Sprintf(`create virtual table v using %s(id, a, b); insert into v values(1, 1, 1); commit; begin;
			create table c(p references v_%s(absent))`, module, parent)
		for _, sql := range []string{
			"select * from v", "update v set b = 2", "delete from v", "insert into v values(2, 2, 2); delete from v",
		} {
			used := rehearse(t, 5, schema)
			if err := used.asStep(false, "update v set b = 3"); err != nil {
				t.Fatal(err)
			}
			got, want := used.asEntry(model.Unlimited, sql), rehearse(t, 5, schema).asEntry(model.Unlimited, sql)
			if got != want || strings.Contains(got, "malformed") {
				t.Errorf("%s with a key to v_%s: %q, and on a new connection %q", sql, parent, got, want)
			}
		}
	}
}

// The results that the rules IsolatedStatements and NestedLimits change.
func TestIsolationRules(t *testing.T) {
	t.Parallel()
	const over = "; create virtual table f using fts5(a, content=v, content_rowid=id)"
	const rebuild = "insert into f(f) values('rebuild'); select 'done'"
	doubling := "create view v0 as select 1 id, 1 in (0" + strings.Repeat(", 1", 4000) + ") a;"
	for i := range 4 {
		doubling += fmt.Sprintf("create view v%d as select * from v%d union all select * from v%[2]d;", i+1, i)
	}
	for _, test := range []struct {
		schema, entry, before, since string
		args                         []any
	}{
		{"create table users(a)", "select name from sqlite_schema where name like ?",
			"_rsqld_users", "name [[users]]", []any{"%users"}},
		{"create table t(a)", "select name from sqlite_schema limit ?", "_rsqld", "name [[t]]", []any{int64(9)}},
		{"create table t(a)", "select oid = rowid, _rowid_ = rowid from sqlite_schema", "no such", "[[1 1]]", nil},
		{"create table t(oid); insert into t values(77)", "select oid from sqlite_schema, t", "[[77]]", "[[77]]", nil},
		{"create view v as select * from json_each", "select * from v; create table json_each(mine); select * from v",
			"expected 8 columns", "mine", nil},
		{"", "create table t as select 0" + strings.Repeat(`, 1 "a:1"`, 6) + "; select 'done'", "done", "made up", nil},
		{"create virtual table f using fts5(name, content=pragma_collation_list, content_rowid=seq)",
			"select * from f", "NOCASE", "in a write is not supported", nil},
		{"create virtual table f using fts5(a); create table c(p references f_content(c0))",
			"replace into f(rowid, a) values(1, 1)", "malformed", "foreign key mismatch", nil},
		{"create virtual table f using fts5(a); create table c(p references f_docsize(sz))",
			"insert into f values(1)", "malformed", "foreign key mismatch", nil},
		{doubling + "create view v as select * from v4" + over, rebuild, "done", "max_expansion", nil},
		{`create table t(a); with recursive n(i) as (select 1 union all select i + 1 from n where i < 40000)
			insert into t select i from n`, "alter table t add b check(a + a > a - 1); select 'done'",
			"done", model.SettingMaxSteps, nil},
	} {
		for version, want := range map[uint32]string{4: test.before, 5: test.since} {
			got := rehearse(t, version, test.schema).asEntry(model.Unlimited, test.entry, test.args...)
			if !strings.Contains(got, want) {
				t.Errorf("%s, version %d: got %q, want %q", test.entry, version, got, want)
			}
		}
	}
}

// The limits end long SQL of a user in each kind of nested statement. Version 4 executes it, unless it seems endless.
func TestNestedLimits(t *testing.T) {
	t.Parallel()
	const long = "(with recursive n(i) as (select 1 union all select i + 1 from n where i < 20000) " +
		"select max(i) from n)"
	const viewed = "create view v as select 1 id, " + long + ` a;
		create virtual table f using fts5(a, content=v, content_rowid=id); insert into f(f) values('rebuild');`
	for _, test := range []struct{ schema, sql string }{
		{viewed, "insert into f(f) values('rebuild')"},
		{viewed, "insert into f(f, rank) values('integrity-check', 1)"},
		{viewed, "delete from f"},
		{viewed, "select highlight(f, 0, '', '') from f('20000')"},
		{viewed + "create virtual table g using fts5(a, content=F)", "select * from g"},
		{viewed + "create table t(a); create trigger r after insert on t begin select a from f; end",
			"insert into t values(1)"},
		{`create virtual table f using fts5(a); insert into f values(1);
			create table c(p references F_CONTENT on delete cascade); insert into c values(1);
			create trigger r after delete on c begin select ` + long + "; end", "delete from f"},
		{"create table r(a, b, c); create table r_rowid(a, b); create table r_parent(a);" +
			"create view r_node as select 1 nodeno, " + long + " data", "select rtreecheck('r')"},
	} {
		w := rehearse(t, 5, test.schema)
		if got := w.asEntry(model.Unlimited, test.sql); !strings.Contains(got, model.SettingMaxSteps) {
			t.Errorf("%s in an entry: %q", test.sql, got)
		}
		if got := w.asEntry(model.Budget{Steps: 9000, Rows: 99, Bytes: 99}, test.sql); got != model.ErrHeavy.Error() {
			t.Errorf("%s with a budget: %q", test.sql, got)
		}
		if err := w.asStep(true, test.sql); !errors.As(err, new(*model.LimitError)) {
			t.Errorf("%s in a transaction: %v", test.sql, err)
		}
		w = rehearse(t, 4, test.schema)
		if err := w.asStep(true, test.sql); err != nil || w.Work().Steps > StepsPerCount {
			t.Errorf("%s in version 4: %v after %+v", test.sql, err, w.Work())
		}
		w.meter.endless = 0
		if got := w.asEntry(model.Unlimited, test.sql); !strings.Contains(got, errEndless.Error()) {
			t.Errorf("%s as an endless statement of version 4: %q", test.sql, got)
		}
	}
}

// The pages that FTS5 reads do not count, because it may have some of them in memory.
func TestReadPagesDoNotCount(t *testing.T) {
	t.Parallel()
	w := rehearse(t, 5, `create view v as
		with recursive n(i) as (select 1 union all select i + 1 from n where i < 900) select i, 'w' || i a from n;
		create virtual table f using fts5(a, content=v, content_rowid=i);
		insert into f(f, rank) values('pgsz', 32); insert into f(f) values('rebuild');
		create view found as select rowid i, 1 a from f('w*') limit 1;
		create virtual table g using fts5(a, content=found, content_rowid=i)`)
	if err := w.asStep(true, "select * from g"); err != nil || w.Work().Steps != 0 {
		t.Errorf("%v after %+v", err, w.Work())
	}
}

// Large values of a nested statement make a script heavy, although no value of its own statement is large.
func TestNestedValues(t *testing.T) {
	t.Parallel()
	for _, value := range []string{
		"length(hex(zeroblob(100000)))",
		"(with recursive n(i) as (select 1 union all select i + 1 from n where i < 900) " +
			"select max(length(hex(zeroblob(30000 + i)))) from n)",
	} {
		w := rehearse(t, 5, "create view v as select 1 id, "+value+
			" a; create virtual table f using fts5(a, content=v, content_rowid=id)")
		got := w.asEntry(model.Budget{Steps: 1 << 30, Bytes: 1 << 20, Light: true}, "select a from f")
		if got != model.ErrHeavy.Error() {
			t.Errorf("%s: %q", value, got)
		}
	}
}

// The rows that FTS5 writes after the statements of an entry run no trigger, which no limit could end.
func TestBufferedRowsRunNoTrigger(t *testing.T) {
	t.Parallel()
	const schema = `create virtual table f using fts5(a);
		create table c(p references f_data on delete cascade); insert into c values(10);
		create trigger r after delete on c begin select raise(abort, 'ran'); end`
	for version, runs := range map[uint32]bool{4: true, 5: false} {
		got := rehearse(t, version, schema).asEntry(model.Unlimited, "insert into f values(1)")
		if (got != "") != runs {
			t.Errorf("version %d: %q", version, got)
		}
	}
}
