package repl

import (
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/sqlite"
)

// boundLiterals become parameters, and compiledLiterals do not.
var (
	boundLiterals = []string{
		"0", "-0", "- 5", "007", "9223372036854775807", "-9223372036854775808", "0.0", "-0.0", "1.", ".5", "2.50", "1e3",
		"-2.5E-7", "9e999", "-9.0e+999", "1e-999", "-1e-999", "4.9e-324", "57.468785814932214607",
		"509.8275540775528895780098571", "9007199254740993.00000000001", "''", "'it''s'", "'12'", "'\xff'", "'a;b'",
		"'a\nb'", "X''", "x'00fF'", "NULL", "null", `unistr('a\u000a')`, `replace('a\nb','\n',char(10))`, "(1)",
		"/* 1 */ 2",
	}
	compiledLiterals = []string{
		"9223372036854775808", "-9223372036854775809", "0x1E", "-0x10", "1_000", "1_0.5", "1e1_0", "+1", "- -1", "1-1",
		"1 2", "-'1'", "-NULL", "TRUE", "Inf", `"a"`, "?", "'a'||'b'", "x'0'", "1e", "1.2.3", "CAST(x'61' AS TEXT)",
		"(SELECT 1)", "1) RETURNING (1", "'a' 'b'", "1); INSERT INTO t(a) VALUES(2",
	}
)

// compareShaped executes statements by their shapes and as texts. All errors and values must be equal.
func compareShaped(t *testing.T, statements ...string) {
	t.Helper()
	outcome := func(execute func(*sqlite.Conn, string) error) (lines []string) {
		conn, err := sqlite.Open(":memory:", sqlite.Options{Create: true})
		if err == nil {
			err = conn.Exec("CREATE TABLE t(a, i INTEGER, r REAL, s TEXT, n NUMERIC CHECK (n IS NOT 13))")
		}
		if err != nil {
			t.Fatal(err)
		}
		for _, sql := range statements {
			if failed, is := errors.AsType[*sqlite.Error](execute(conn, sql)); is {
				lines = append(lines, fmt.Sprintf("%q: %s at %d", sql, failed.Message, failed.Offset))
			}
		}
		stmt, err := conn.Internal("SELECT * FROM t")
		for more := err == nil; more; {
			if more, err = stmt.Step(); more {
				values, _ := appendValues(nil, stmt, stmt.ColumnCount())
				lines = append(lines, fmt.Sprintf("%#v %T %T", values, values[0], values[4]))
			}
		}
		if err == nil {
			stmt.Release()
		}
		if err := errors.Join(err, conn.Close()); err != nil {
			t.Fatal(err)
		}
		return lines
	}
	var shapes shaper
	got := outcome(func(conn *sqlite.Conn, sql string) error {
		return shapes.shapeOf(Statement{Text: sql}).execute(conn)
	})
	want := outcome((*sqlite.Conn).Exec)
	for i := range min(len(got), len(want)) {
		if got[i] != want[i] {
			t.Fatalf("got %s, want %s", got[i], want[i])
		}
	}
	if len(got) != len(want) {
		t.Fatalf("got %d rows and errors, want %d", len(got), len(want))
	}
}

func rowOfLiteral(literal string) string {
	return fmt.Sprintf("INSERT INTO t VALUES(%s,%[1]s,%[1]s,%[1]s,%[1]s);", literal)
}

func TestBoundLiterals(t *testing.T) {
	var shapes shaper
	statements := []string{
		rowOfLiteral("13"), "INSERT INTO t VALUES(1);", "INSERT INTO missing VALUES(1);",
		"INSERT INTO t(a) VALUES(1),(2.5)", "INSERT INTO t(a) VALUES(",
		"INSERT OR IGNORE INTO t(n) VALUES(13),(14);", "INSERT INTO t(a) SELECT ? UNION VALUES(5);",
		"INSERT INTO t(a) VALUES(0)" + strings.Repeat(",(1)", maxLiterals),
	}
	for isBound, literals := range map[bool][]string{true: boundLiterals, false: compiledLiterals} {
		for _, literal := range literals {
			statements = append(statements, rowOfLiteral(literal))
			if shape := shapes.shapeOf(Statement{Text: rowOfLiteral(literal)}).shape; (shape != "") != isBound {
				t.Errorf("%s has the shape %q", literal, shape)
			}
		}
	}
	compareShaped(t, statements...)
}

// Rows of all types share one statement, so a dump compiles it once.
func TestRowsShareTheirShape(t *testing.T) {
	var shapes shaper
	for _, literal := range []string{"1", "-2.5", "1.2345678901234567891e-5", "'a'", "x'00'", "NULL"} {
		got := shapes.shapeOf(Statement{Text: rowOfLiteral(literal)}).shape
		if got != "INSERT INTO t VALUES(?,?,?,?,?)" {
			t.Errorf("%s has the shape %q", literal, got)
		}
	}
	for _, table := range []string{"a", "b"} {
		counter := Statement{Text: "INSERT INTO sqlite_sequence VALUES('" + table + "',1);"}
		if got := shapes.shapeOf(counter).form.other; got != table {
			t.Errorf("the counter of %s belongs to %q", table, got)
		}
	}
}

func TestBoundReals(t *testing.T) {
	for seed := range seeds(2, 50) {
		random := rand.New(rand.NewPCG(seed, 0))
		var statements []string
		for range 2000 {
			value := (random.Float64() - 0.5) * math.Pow10(random.IntN(24)-8)
			literal := fmt.Sprintf([]string{"%.*f", "%.*e"}[random.IntN(2)], 1+random.IntN(22), value)
			statements = append(statements, rowOfLiteral(literal))
		}
		compareShaped(t, statements...)
	}
}

func FuzzBoundLiterals(f *testing.F) {
	for _, literal := range boundLiterals {
		f.Add(literal)
	}
	f.Fuzz(func(t *testing.T, literal string) {
		sql := rowOfLiteral(literal)
		if new(shaper).shapeOf(Statement{Text: sql}).shape != "" { // any other text runs as it is
			compareShaped(t, sql)
		}
	})
}
