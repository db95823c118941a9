package engine

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/internal/command/commandpb"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/transport/wire"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

func blob(v []byte) argument { return argument{value: v} }

// An argument is stored, returned and read as it was given, bit by bit: the extremes of each type, text that is no UTF-8,
// and nothing of a kind where nothing is not NULL. SQLite has no NaN and takes NULL for it.
func TestArgumentTypes(t *testing.T) {
	t.Parallel()
	megabyte := bytes.Repeat([]byte{0, 255, 'x'}, 1<<20/3)
	tests := map[string]struct {
		arg  argument
		want any
	}{
		"null":             {argument{}, nil},
		"zero":             {integer(0), int64(0)},
		"largest":          {integer(math.MaxInt64), int64(math.MaxInt64)},
		"smallest":         {integer(math.MinInt64), int64(math.MinInt64)},
		"real":             {argument{value: float64(0.1)}, 0.1},
		"whole real":       {argument{value: float64(2)}, 2.0},
		"real beyond int":  {argument{value: float64(1 << 62)}, float64(1 << 62)},
		"largest real":     {argument{value: float64(math.MaxFloat64)}, math.MaxFloat64},
		"smallest real":    {argument{value: float64(math.SmallestNonzeroFloat64)}, math.SmallestNonzeroFloat64},
		"infinite":         {argument{value: math.Inf(1)}, math.Inf(1)},
		"minus infinite":   {argument{value: math.Inf(-1)}, math.Inf(-1)},
		"not a number":     {argument{value: math.NaN()}, nil},
		"minus zero":       {argument{value: math.Copysign(0, -1)}, math.Copysign(0, -1)},
		"text":             {text("straße"), "straße"},
		"empty text":       {text(""), ""},
		"number as text":   {text("12"), "12"},
		"no UTF-8":         {text("a\xff\xc3"), "a\xff\xc3"},
		"NUL in text":      {text("a\x00b\x00"), "a\x00b\x00"},
		"a megabyte":       {text(string(megabyte)), string(megabyte)},
		"blob":             {blob([]byte{0, 1, 255}), []byte{0, 1, 255}},
		"empty blob":       {blob(nil), []byte{}},
		"megabyte of blob": {blob(megabyte), megabyte},
	}
	e := openEngine(t, Config{})
	l := newLog(t)
	l.must(e, "create table t(name text, v)")
	for name, test := range tests {
		want := wire.AppendRow(nil, []any{test.want})
		l.statement("insert into t values(:name, :v)", named("name", text(name)), named("v", test.arg))
		l.statement("select v from t where name = ?", text(name))
		l.statement("select ?", test.arg)
		got := map[string][]byte{}
		for i, r := range l.apply(e) {
			if r.Err != nil {
				t.Fatalf("%s, entry %d: %v", name, i, r.Err)
			}
			if i > 0 && !r.Statements[0].RowsDropped {
				got[[]string{"", "stored", "returned"}[i]] = r.Statements[0].Rows
			}
		}
		var read, selected packedRows
		if _, err := e.Query(t.Context(), model.SessionValues{}, "select v from t where name = ?", row(text(name)), &read); err != nil {
			t.Fatal(err)
		}
		if _, err := e.Query(t.Context(), model.SessionValues{}, "select ?", row(test.arg), &selected); err != nil {
			t.Fatal(err)
		}
		got["read"], got["selected"] = read, selected
		for way, row := range got {
			if !bytes.Equal(row, want) {
				t.Errorf("%s, %s: got %.40x, want %.40x", name, way, row, want)
			}
		}
	}
}

// packedRows is a Sink that keeps rows as they come.
type packedRows []byte

func (*packedRows) Columns([]model.Column) error { return nil }

func (s *packedRows) Row(packed []byte) error {
	*s = append(*s, packed...)
	return nil
}

// Positional arguments are used up in order by the statements of one text, named ones serve by name, and a wrong number
// is an error that says how many were expected and given.
func TestArguments(t *testing.T) {
	t.Parallel()
	e := openEngine(t, Config{})
	l := newLog(t)
	l.must(e, "create table t(a, b)")
	one, two, three := integer(1), integer(2), integer(3)
	tests := []struct {
		sql  string
		args []argument
		want string // rows, or part of the error
	}{
		{"insert into t values(?, ?)", []argument{one, two}, "1|2"},
		{"insert into t values(?2, ?1)", []argument{one, two}, "2|1"},
		{"insert into t values(?1, ?1)", []argument{one}, "1|1"},
		{"insert into t values(:a, $b)", []argument{named("b", two), named("a", one)}, "1|2"},
		{"insert into t values(@a, :b)", []argument{one, two}, "1|2"},
		{"insert into t values(?, 0); insert into t values(?, :x); -- end", []argument{one, named("x", three), two}, "1|0 2|3"},
		{"insert into t values(?, ?)", []argument{one}, "the statement expects 2 arguments and got 1: give one for each parameter"},
		{"insert into t values(?, 1)", []argument{one, two}, "the statement expects 1 argument and got 2: leave out what no parameter takes"},
		{"insert into t values(?, 1); insert into t values(?, ?)", []argument{one, two}, "expects 2 arguments and got 1: of the 2 given, the statements before it took 1; give one for each parameter of all of them"},
		{"insert into t values(?, ?)", nil, "the statement expects 2 arguments and got 0: give one for each parameter"},
		{"insert into t values(1, 1)", []argument{one}, "the statement expects 0 arguments and got 1: leave out what no parameter takes"},
		{"insert into t values(:a, 1)", []argument{named("b", two)}, `the parameter "a" has no argument: give one of that name, without the sign before it`},
		{"insert into t values(:a, 1)", []argument{named(":a", two)}, `the parameter "a" has no argument`},
		{"insert into t values(:a, :b)", []argument{named("b", two), one}, "1|2"},
		{"insert into t values(:a, :b)", []argument{named("a", one), named("a", two), three}, "2|3"},
		// Three names for SQLite, one for the caller.
		{"insert into t values(:a, @a + $a)", []argument{named("a", two)}, "2|4"},
		{"insert into t values(:a, @a + $a)", []argument{one, two, three}, "1|5"},
		{"insert into t values(:a, :a)", []argument{one}, "1|1"},
		{"insert into t values(:a, :A)", []argument{named("a", one), named("A", two)}, "1|2"},
		// A number leaves parameters before it, each of which takes an argument.
		{"insert into t values(?3, ?)", []argument{one, one, two, three}, "2|3"},
		{"insert into t values(?3, ?1)", []argument{three, one}, "the statement expects 3 arguments and got 2"},
		{"insert into t values(?2, :a)", []argument{one, two, named("a", three)}, "2|3"},
		{"insert into t values(1, 2)", []argument{named("unused", three)}, "1|2"},
		{"insert into t select ?, ?; insert into t values(:a, :b)", []argument{one, two, named("b", three), three}, "1|2 3|3"},
	}
	for _, test := range tests {
		l.must(e, "delete from t")
		l.statement(test.sql, test.args...)
		r := l.apply(e)[0]
		if _, ok := errors.AsType[*model.ArgumentError](r.Err); ok {
			if !strings.Contains(r.Err.Error(), test.want) || r.Code != sqlite.CodeRange {
				t.Errorf("%q: got %v (code %d), want %q", test.sql, r.Err, r.Code, test.want)
			}
		} else if got := rowsOf(t, e, "select a, b from t"); r.Err != nil || got != test.want {
			t.Errorf("%q: got %q (%v), want %q", test.sql, got, r.Err, test.want)
		}
		checkSplit(t, e, test.sql, test.args, test.want)
	}
}

// checkSplit compares what the statements take one by one with what the whole text does with its arguments.
func checkSplit(t *testing.T, e *Engine, sql string, given []argument, want string) {
	t.Helper()
	var values []string
	args := model.NewArguments(withArguments(sql, given...))
	for rest := sql; rest != ""; {
		piece, after, err := e.Next(t.Context(), rest)
		if err != nil {
			t.Fatalf("%q: %v", rest, err)
		}
		rest = after
		row, err := args.Take(piece.Parameters, after == "")
		if err != nil {
			if !strings.Contains(err.Error(), want) {
				t.Errorf("%q: split, it fails with %v, whole with %s", sql, err, want)
			}
			return
		}
		taken, err := wire.DecodeRows(row, len(piece.Parameters), min(1, len(piece.Parameters)))
		if err != nil {
			t.Fatalf("%q: %v", sql, err)
		}
		values = append(values, fmt.Sprint(taken))
	}
	if strings.Contains(want, "argument") {
		t.Errorf("%q: split, the statements take %q, whole it fails: %s", sql, values, want)
	}
}

// An entry with malformed arguments fails, with the same result on all replicas, and the entries after it are applied. So do reads.
func TestMalformedArguments(t *testing.T) {
	t.Parallel()
	var chains []model.Chain
	for range 2 {
		e := openEngine(t, Config{})
		l := newLog(t)
		l.must(e, "create table t(a, b)")
		for _, s := range []*sqlpb.Statement{
			{Sql: "insert into t values(?, ?)", Args: []byte{0, 3, 200}},
			{Sql: "insert into t values(1, 2)", Args: []byte{9}},
			{Sql: "insert into t values(:a, ?)", Args: []byte{9}, Names: []string{"a"}},
			{Sql: "insert into t values(:a, :b)", Args: []byte{0}, Names: []string{"a", "b"}},
			{Sql: "insert into t values(1, 2); insert into t values(?, 2)", Args: []byte{1}},
		} {
			l.command(&commandpb.Command{Body: &commandpb.Command_Script{Script: &commandpb.Script{Statements: []*sqlpb.Statement{s}}}})
			if r := l.apply(e)[0]; !errors.As(r.Err, new(*model.ArgumentError)) || r.Code != sqlite.CodeRange {
				t.Errorf("%v: %v (code %d)", s, r.Err, r.Code)
			}
		}
		if _, err := e.Query(t.Context(), model.SessionValues{}, "select ?", []byte{9}, new(rows)); !errors.As(err, new(*model.ArgumentError)) {
			t.Errorf("a read: %v", err)
		}
		l.must(e, "insert into t values(1, 2)")
		if got := rowsOf(t, e, "select * from t"); got != "1|2" {
			t.Errorf("the table has %s", got)
		}
		chains = append(chains, e.Chain())
	}
	if chains[0] != chains[1] {
		t.Errorf("the replicas differ: %v", chains)
	}
}
