package compared

import (
	"strconv"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/db/sqltext"
)

const trigger = `create trigger t after insert on a begin
  insert into b values(case when new.x then 1 else 2 end);
  update b set y = 'end;' where y = ";end;";
end;`

// splitTests contains texts with several statements, separated by a bar where Split must split them.
var splitTests = []string{
	"",
	" ;",
	"select 1",
	" ;; select 1;",
	"select 1;|select 2;|select 3",
	"select 1;|;;; /* ; */ select 2;",
	"select ';', \";\", `;`, [;], $a(;);|x;",
	"select 'it''s; fine';|x",
	"-- a; b\nselect 1 -- c; d\n;|x",
	"select 4/2-1;|select 1*/2;",
	"/* open;",
	"select 'open; x",
	trigger + "|select 1;",
	"explain query plan " + trigger + "|x",
	"explain " + trigger + "|x",
	"CREATE /* c */ TEMP TRIGGER t BEGIN select 1; END;|x",
	"create temporary trigger t begin select 1; end ;|x",
	"create trigger t begin select 1;; end;|x",
	"create trigger t begin select 1; endless; end;|x",
	"create trigger t begin select 1; end x; end;|x",
	"create trigger t begin select 1; 'end'; \"end\"; end;|x",
	"create trigger nonsense;|select 1;",
	"create table trigger_begin(x);|x",
	"create table trigger(x);|begin;|x;|end;|x",
	"create 'trigger' begin;|x",
	"explain select create trigger begin;|x",
	"begin;|create trigger t begin select 1; end;|commit;",
}

// TestSplit proves that statements end at the right semicolons.
func TestSplit(t *testing.T) {
	for _, test := range splitTests {
		var got []string
		text := strings.ReplaceAll(test, "|", "")
		for rest := text; ; {
			var statement string
			statement, rest = sqltext.Split(rest)
			got = append(got, statement)
			if rest == "" {
				break
			}
		}
		want := strings.Split(test, "|")
		for i := 1; i < len(want); i++ {
			want[i] = sqltext.Skip(want[i])
		}
		if strings.Join(got, "|") != strings.Join(want, "|") {
			t.Errorf("%q is split into %q, want %q", text, got, want)
		}
	}
}

func TestSkip(t *testing.T) {
	for text, want := range map[string]string{
		"": "", ";": "", "-- a": "", "/* a": "", " ;\n-- a\n/* b */;\ufeff a ;": "a ;", "/*": "/*", "'a'": "'a'", "\x00;": "\x00;",
	} {
		if got := sqltext.Skip(text); got != want {
			t.Errorf("%q: %q, want %q", text, got, want)
		}
	}
}

// FuzzSplit proves that a statement that SQLite accepts ends where SQLite ends it, and has the same parameters.
func FuzzSplit(f *testing.F) {
	conn := memory(f)
	if err := conn.Exec("create table a(x); create table b(y); create view v as select * from a"); err != nil {
		f.Fatal(err)
	}
	for _, test := range splitTests {
		f.Add(strings.ReplaceAll(test, "|", ""))
	}
	for _, seed := range []string{
		"select ?, ?3, :a, :a, @b, $c::d(e;f), ?; select ?", "with c as (select 1) insert into a select * from c; select 1",
		"create trigger begin after update of x on a for each row when new.x begin select 1; end; end",
		"create trigger if not exists t instead of delete on v begin delete from a; replace into b values(1); end; x",
		"create temp trigger t before insert on a begin with c as (select 1) select * from c; values(1); end; ; select 1",
	} {
		if stmt, _, err := conn.Prepare(seed); err != nil {
			f.Fatal(err)
		} else {
			stmt.Release()
		}
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		stmt, tail, err := conn.Prepare(text)
		if err != nil {
			return
		}
		statement, rest := sqltext.Split(text)
		if want := sqltext.Skip(tail); rest != want || !strings.HasPrefix(text, statement) {
			t.Fatalf("%q is followed by %q, for SQLite by %q", text, rest, want)
		}
		if stmt == nil {
			if sqltext.First(text).Kind != sqltext.End {
				t.Fatalf("%q contains no statement for SQLite", text)
			}
			return
		}
		defer stmt.Release()
		if got := parameters(t, stmt, statement); got != stmt.ParamCount() {
			t.Fatalf("%q has %d parameters, for SQLite %d", text, got, stmt.ParamCount())
		}
	})
}

// parameters counts the parameters of a statement as https://sqlite.org/c3ref/bind_blob.html does.
func parameters(t *testing.T, stmt *sqlite.Stmt, statement string) (count int) {
	numbers := make(map[string]int)
	s := sqltext.NewScanner(statement)
	for token := s.Next(); token.Kind != sqltext.End; token = s.Next() {
		if token.Kind != sqltext.Parameter || numbers[token.Text] > 0 {
			continue
		}
		number, err := strconv.Atoi(token.Text[1:])
		if token.Text[0] != '?' || err != nil {
			number = count + 1
		}
		if token.Text != "?" {
			numbers[token.Text] = number
			if got := stmt.ParamIndex(token.Text); got != number {
				t.Fatalf("%q: parameter %s has number %d, for SQLite %d", statement, token.Text, number, got)
			}
		}
		count = max(count, number)
	}
	return count
}

// TestAllocations proves that the frequently used functions do not allocate.
func TestAllocations(t *testing.T) {
	text := "/* c */ insert into t values(?, 'it''s', x'00', 1.5, \"a\"); " + trigger + " select 1"
	if n := testing.AllocsPerRun(10, func() {
		statement, rest := sqltext.Split(text)
		if !sqltext.First(statement).Is("insert") || sqltext.First(rest).Is("insert") {
			t.Error(statement)
		}
		s := sqltext.NewScanner(rest)
		if !s.Take("create") || s.Take("table") || s.Rest() == "" {
			t.Error(rest)
		}
	}); n > 0 {
		t.Errorf("%v allocations", n)
	}
}

// TestModule proves that the module of a virtual table is found in every valid notation.
func TestModule(t *testing.T) {
	for sql, want := range map[string]string{
		"create virtual table t using fts5(a)": "fts5 (", "CREATE VIRTUAL TABLE IF NOT EXISTS \"using fts4\" USING /* a */ \"FTS5\"(a)": "fts5 (",
		"create virtual table main.[using] using 'rtree'": "rtree ", "create table t(a)": " ", "create virtual table t using": " ",
	} {
		name, args := sqltext.Module(sql)
		if got := name + " " + args.Next().Text; got != want {
			t.Errorf("%s: %q, want %q", sql, got, want)
		}
	}
}

// TestIsSelect proves that IsSelect returns true only for text that certainly reads.
func TestIsSelect(t *testing.T) {
	for text, want := range map[string]bool{
		"select 1": true, "\n SELECT 1;\n": true, "select(1)": true, "values(1)": true, "explain insert into t values(1)": true, "select": true,
		"": false, "selectx": false, "select 1; delete from t": false, "with a as (select 1) select 1": true,
		"with recursive a(x) as not materialized (select 1), b as (values(2)) values(1)": true, "with a as (select 1) insert into t select * from a": false,
		"with replace as (select 1) select 1": true, "with a as (select 1) delete from t": false, "with a as (select 1": false, "pragma user_version=1": false,
		"insert into t select 1": false, "-- select\ndelete from t": false, "/* */ select 1": true, "select ';'": true, "select_1": false,
		"select ';'; delete from t": false, "select 1 -- ;\n; delete from t": false,
	} {
		if got := sqltext.IsSelect(text); got != want {
			t.Errorf("%q: %v", text, got)
		}
	}
}
