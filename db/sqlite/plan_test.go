package sqlite

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	lib "modernc.org/sqlite/lib"
)

const planSchema = `
	CREATE TABLE users(id INTEGER PRIMARY KEY, name TEXT COLLATE NOCASE, kind, a, b);
	CREATE TABLE orders(id INTEGER PRIMARY KEY, user, day, state, total);
	CREATE INDEX by_name ON users(name); CREATE INDEX by_user ON orders(user, day); CREATE INDEX by_day ON orders(day);
	CREATE INDEX open ON orders(total) WHERE state = 'open'; CREATE INDEX third ON users(a) WHERE kind = 3;
	WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 200)
		INSERT INTO users SELECT i, char(97 + i % 4) || i, i % 4, i % 2, i % 3 FROM n;
	INSERT INTO orders SELECT id, iif(id < 150, 2, id), id % 7, iif(id % 9, 'done', 'open'), id FROM users`

const planJoin = "SELECT o.total, u.name FROM orders o JOIN users u ON u.id = o.user WHERE o.user = ?"

// planModes prepare a connection like those of readers and of the writer.
var planModes = map[string]func(*Conn){"reader": func(*Conn) {}, "writer": func(c *Conn) { c.IsolateRuns(true) }}

func planConn(t testing.TB, mode, more string) *Conn {
	c := inMemory(t)
	mustExec(t, c, planSchema+";"+more)
	planModes[mode](c)
	return c
}

// planRun is what a run of a statement has done.
type planRun struct {
	program, rows string
	steps         int64
}

// runBound binds the first parameters of a statement, runs it and releases it.
func runBound(t testing.TB, s *Stmt, args []Value, before func()) (r planRun, recompiled int32) {
	t.Helper()
	defer s.Release()
	for i, arg := range args {
		if err := s.Bind(i+1, arg); err != nil {
			t.Fatal(err)
		}
	}
	before()
	count := func() int32 { return s.c.lib.StmtStatus(s.c.tls, s.handle, lib.SQLITE_STMTSTATUS_REPREPARE, 0) }
	recompiled = -count()
	row, err := s.Step()
	for ; row; row, err = s.Step() {
		for i := range s.ColumnCount() {
			r.rows += s.ColumnText(i) + " "
		}
	}
	if err != nil {
		return planRun{rows: err.Error()}, recompiled + count()
	}
	for _, op := range s.c.lib.program(s.handle)[1:] { // a run changes the first one
		switch op.opcode {
		case lib.OP_String8, lib.OP_String: // a run turns one into the other
			r.program += fmt.Sprintf("%q;", goString(op.p4))
		case lib.OP_Once, lib.OP_AggStep, lib.OP_AggStep1: // a run changes these too
		default:
			r.program += fmt.Sprint(op.opcode, op.p1, op.p2, op.p3, ";")
		}
	}
	r.steps = s.Steps()
	return r, recompiled + count()
}

func runCached(t testing.TB, c *Conn, sql string, args ...Value) (r planRun, recompiled int32) {
	t.Helper()
	s, _, err := c.Cached(sql)
	if err != nil {
		t.Fatal(err)
	}
	return runBound(t, s, args, func() {})
}

// runPlain runs a new statement that SQLite itself compiles for its arguments.
func runPlain(t testing.TB, c *Conn, sql string, args ...Value) planRun {
	t.Helper()
	s, _, err := c.Prepare(sql)
	if err != nil {
		t.Fatal(err)
	}
	r, _ := runBound(t, s, args, s.expire)
	return r
}

func intArg(n int) Value     { return Value{Type: Integer, Int: int64(n)} }
func textArg(s string) Value { return Value{Type: Text, Bytes: []byte(s)} }

// Whatever its earlier arguments were, a cached statement has the program, the rows and the steps of a new one. That
// includes runs with missing arguments, which must not see earlier ones.
func TestCachedPlansEqualNewOnes(t *testing.T) {
	statements := []string{
		planJoin,
		"SELECT id FROM orders WHERE user = ? ORDER BY day DESC LIMIT ?",
		"SELECT id FROM orders WHERE user = ? AND day = ?",
		"SELECT id FROM orders WHERE day > ? AND user < abs(-100)",
		"SELECT id FROM orders WHERE state = ? AND total > ?",
		"SELECT id FROM users WHERE kind = ? AND a = ?",
		"SELECT count(*) FROM users x JOIN users y ON x.id = y.id WHERE x.a = ? AND y.b = ?",
		"SELECT count(*) FROM users x JOIN users y ON x.id = y.id WHERE x.a = ?33 AND y.name LIKE ?34",
		"SELECT id, quote(?2) FROM users WHERE name LIKE ?1",
		"SELECT id FROM users WHERE a = ?1 UNION ALL SELECT 0 LIMIT ?1",
		"EXPLAIN SELECT id FROM users WHERE name LIKE ? LIMIT ?",
		"UPDATE users SET b = b WHERE name LIKE ? AND kind = ? RETURNING id",
	}
	values := []Value{{}, intArg(0), intArg(1), intArg(2), intArg(3), intArg(-1), intArg(170), {Type: Float, Float: 1},
		{Type: Float, Float: 3}, textArg(""), textArg("open"), textArg("done"), textArg("a%"), textArg("b%"),
		textArg("%1"), {Type: Blob, Bytes: []byte("open")}, textArg(strings.Repeat("a", 2*maxSeen) + "%")}
	for mode := range planModes {
		for _, more := range []string{"", "ANALYZE"} {
			c, random := planConn(t, mode, more), rand.New(rand.NewPCG(1, 2))
			for _, sql := range statements {
				args, runs, recompiled := make([]Value, handleOf(t, c, sql).ParamCount()), int32(250), int32(0)
				for range runs {
					args[len(args)-1-random.IntN(min(2, len(args)))] = values[random.IntN(len(values))]
					given := args[:len(args)-random.IntN(8)/7]
					got, n := runCached(t, c, sql, given...)
					recompiled += n
					want := runPlain(t, c, sql, given...)
					if strings.HasPrefix(sql, "EXPLAIN") {
						got.steps, want.steps = 0, 0
					}
					if got != want {
						t.Fatalf("%s, %q: %s with %.20v:\ngot  %v\nwant %v", mode, more, sql, given, got, want)
					}
				}
				if more == "" && recompiled == runs {
					t.Errorf("%s: %s was compiled for each run", mode, sql)
				}
			}
		}
	}
}

func TestCachedPlansAreCompiledOnce(t *testing.T) {
	for mode := range planModes {
		c := planConn(t, mode, "")
		for sql, args := range map[string]func(i int) []Value{
			planJoin:                   func(i int) []Value { return []Value{intArg(2 + i)} },
			planJoin + " AND name = ?": func(i int) []Value { return []Value{intArg(i % 2), textArg(fmt.Sprint(i))} },
			"SELECT id FROM orders WHERE user = ? ORDER BY day LIMIT ?": func(i int) []Value {
				return []Value{intArg(2 + i), intArg(20)}
			},
			"SELECT id FROM orders WHERE state = ? AND total = ?": func(i int) []Value {
				return []Value{textArg("open"), intArg(2 + i)}
			},
			"SELECT id FROM users WHERE name LIKE ?": func(int) []Value { return []Value{textArg("a%")} },
		} {
			runCached(t, c, sql, args(0)...)
			for i := range 10 {
				if _, recompiled := runCached(t, c, sql, args(i)...); recompiled != 0 {
					t.Errorf("%s: %s is compiled again in run %d", mode, sql, i)
				}
			}
		}
	}
}

func TestCachedPlansKeepTheirIndex(t *testing.T) {
	for mode := range planModes {
		c := planConn(t, mode, "")
		for _, test := range []struct{ sql, with, without, index string }{
			{"SELECT b FROM users WHERE name LIKE ?", "a%", "%a", "by_name"},
			{"SELECT day FROM orders WHERE state = ? AND total > 5", "open", "done", "open"},
		} {
			for _, arg := range []string{test.with, test.with, test.without, test.without, test.with} {
				r, _ := runCached(t, c, "EXPLAIN QUERY PLAN "+test.sql, textArg(arg))
				if strings.Contains(r.rows, "INDEX "+test.index) != (arg == test.with) {
					t.Errorf("%s: %s with %q has the plan %s", mode, test.sql, arg, r.rows)
				}
			}
		}
	}
}

// An idle statement has no arguments, and neither it nor its program keeps a large one.
func TestIdlePlansKeepNoLargeArgument(t *testing.T) {
	const sql = "SELECT id FROM users WHERE name LIKE ? AND a = ?"
	large := strings.Repeat("a", 40_000)
	for mode := range planModes {
		c := planConn(t, mode, "")
		for _, args := range [][]Value{
			{textArg("a%"), textArg(large)}, {textArg("%" + large), intArg(7)}, {textArg(large + "%"), intArg(7)},
		} {
			runCached(t, c, sql, args...)
			s := handleOf(t, c, sql)
			size := int(c.lib.StmtStatus(c.tls, s.handle, lib.SQLITE_STMTSTATUS_MEMUSED, 0)) + len(s.plan.seen)
			expanded := lib.Xsqlite3_expanded_sql(c.tls, s.handle)
			if got := goString(expanded); got != strings.ReplaceAll(sql, "?", "NULL") || size > len(large)/2 {
				t.Errorf("%s: after %.5v, the statement takes %d bytes and is %.80s", mode, args, size, got)
			}
			c.lib.Free(c.tls, expanded)
		}
	}
}

// The writer compiles a statement for its arguments under the limit of the run, so its outcome must not depend on the
// limits of earlier runs.
func TestCachedPlansFollowTheLengthLimit(t *testing.T) {
	long := "'" + strings.Repeat("x", 900) + "'"
	for _, sql := range []string{
		planJoin + " AND 0 IN (SELECT 0 AS " + long + ") AND o.day = (SELECT day AS " + long + " FROM orders)",
		"SELECT 1 AS " + long + " FROM orders WHERE state = ?",
		"SELECT iif(?1 > 100, (SELECT " + long + " AS x), 0) AS y FROM orders WHERE user = ?1 ORDER BY day",
	} {
		c := planConn(t, "writer", "")
		for i, limit := range []int{1e6, 500, 1e6, 600, 500, 1e6, 500, 1e6, 500} {
			c.Limit(LimitLength, limit)
			arg := intArg([]int{2, 170}[min(1, i/5)])
			if got, _ := runCached(t, c, sql, arg); got != runPlain(t, c, sql, arg) {
				t.Errorf("%.40s, run %d with the limit %d: got %q", sql, i, limit, got.rows)
			}
		}
	}
}

// The writer compiles a statement for each run if earlier logs or the clock could make the programs differ.
func TestPlansThatAreNotReused(t *testing.T) {
	const dated = "SELECT id FROM orders WHERE day > unixepoch() AND state = ?"
	for _, test := range []struct {
		strict bool
		more   string
		want   int32
	}{{true, "", 0}, {true, "ANALYZE", 1}, {false, "", 1}} {
		c := planConn(t, "reader", test.more)
		c.IsolateRuns(test.strict)
		runCached(t, c, dated, textArg("open"))
		if _, got := runCached(t, c, dated, textArg("open")); got != test.want {
			t.Errorf("%+v: %d compilations", test, got)
		}
	}
}

// With samples, the plan of a comparison with the time is the one that a new connection would choose now.
func TestPlansFollowTheClock(t *testing.T) {
	for _, strict := range []bool{true, false} {
		clock := NewClock()
		c := mustOpen(t, ":memory:", Options{Create: true, Clock: clock})
		mustExec(t, c, `CREATE TABLE job(id INTEGER PRIMARY KEY, state, due INT); CREATE INDEX by_due ON job(due);
			WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 1000) INSERT INTO job SELECT i, 0, 9 - i % 4 FROM n;
			CREATE VIEW next AS SELECT id FROM job WHERE state = 0 AND due <= unixepoch() LIMIT 1; ANALYZE`)
		c.IsolateRuns(strict)
		for _, sql := range []string{
			"SELECT id FROM job WHERE state = 0 AND due <= strftime('%s', 'now') LIMIT 1",
			"UPDATE job SET state = 0 WHERE id IN next RETURNING id",
		} {
			programs := make(map[string]bool)
			for _, second := range []int64{1, 20, 6, 20, 1} {
				clock.SetUnixNano(second * 1e9)
				got, _ := runCached(t, c, sql)
				want := runPlain(t, c, sql)
				programs[want.program] = true
				if got.program != want.program || got.rows != want.rows {
					t.Errorf("%s at second %d has another plan, with the rows %q for %q", sql, second, got.rows, want.rows)
				}
			}
			if len(programs) < 2 {
				t.Errorf("the plan of %s does not depend on the time", sql)
			}
		}
		if s := handleOf(t, c, "UPDATE job SET due = unixepoch() WHERE due < abs(-7)"); !s.cacheable {
			t.Error("a statement that only stores the time is not cached")
		}
	}
}

// SQLite compiles the statements of a reader again after another connection has changed the schema.
func TestCachedPlanAfterChangeByOtherConnection(t *testing.T) {
	const sql = "SELECT count(*) FROM orders WHERE day = ? AND total > 0"
	path := tempFile(t)
	writer := mustOpen(t, path, Options{Create: true})
	mustExec(t, writer, planSchema+"; DROP INDEX by_day")
	reader := mustOpen(t, path, Options{})
	runCached(t, reader, sql, intArg(3))
	mustExec(t, writer, "CREATE INDEX third_day ON orders(total) WHERE day = 3")
	for _, day := range []int{3, 4, 3} {
		got, _ := runCached(t, reader, sql, intArg(day))
		if got.program != runPlain(t, writer, sql, intArg(day)).program {
			t.Errorf("day %d has another program, with the rows %s", day, got.rows)
		}
	}
}

// BenchmarkCachedJoin compares a join with changing arguments to one with a literal.
func BenchmarkCachedJoin(b *testing.B) {
	for _, mode := range []string{"reader", "writer"} {
		for _, operand := range []string{"170", "?"} {
			b.Run(mode+"/"+operand, func(b *testing.B) {
				c, sql := planConn(b, mode, ""), strings.Replace(planJoin, "?", operand, 1)
				b.ReportAllocs()
				for i := 0; b.Loop(); i++ {
					s, _, err := c.Cached(sql)
					if err == nil && operand == "?" {
						err = s.BindInt64(1, int64(150+i%50))
					}
					for row := err == nil; row; {
						row, err = s.Step()
					}
					if err != nil {
						b.Fatal(err)
					}
					s.Release()
				}
			})
		}
	}
}
