package process

import (
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
)

// expensiveSchema creates the tables of the expensive statements: ten thousand rows, a full-text index, and views that
// each join the previous one with itself.
func expensiveSchema() []string {
	const letters = "abcdefghij"
	schema := []string{
		"create table t(a integer primary key, b text, c blob)",
		numbers(10_000) + "insert into t select i, printf('%d-%x', i, i * 7919), randomblob(i % 500) from n",
		"create virtual table docs using fts5(body)",
		"insert into docs select 'word' || a % 97 || ' ' || b || ' common' from t",
		"create table sink(x)",
		"create view v0 as select a, b from t where a < 20",
	}
	for i := 1; i < 12; i++ {
		schema = append(schema, fmt.Sprintf("create view v%d as select x.a, y.b from v%d x join v%d y on x.a = y.a", i, i-1, i-1))
	}
	return append(schema, "create table "+letters+"(x)")
}

// numbers is a CTE n with the numbers from 1 to count.
func numbers(count int) string {
	return fmt.Sprintf("with recursive n(i) as (select 1 union all select i + 1 from n where i < %d) ", count)
}

// expensive generates statements that need much memory, time or disk.
type expensive struct{ *rand.Rand }

// between returns a number between two others. Each order of magnitude is equally likely.
func (r expensive) between(least, most int) int {
	return int(math.Exp(math.Log(float64(least)) + r.Float64()*(math.Log(float64(most))-math.Log(float64(least)))))
}

// value returns a query of one row and column.
func (r expensive) value() string {
	switch r.IntN(20) {
	case 0:
		return numbers(r.between(1000, 1_000_000)) + fmt.Sprintf("select count(*) from (select randomblob(%d) b from n order by b limit -1 offset 1)", r.between(10, 5000))
	case 1:
		return numbers(r.between(10_000, 1_000_000_000)) + "select sum(i) from n"
	case 2:
		return fmt.Sprintf("select length(zeroblob(%d) || randomblob(%d))", r.between(1_000_000, 2_000_000_000), r.between(1_000_000, 2_000_000_000))
	case 3:
		return "select max(" + strings.Repeat(fmt.Sprintf("length(randomblob(%d) || 'x'), ", r.between(100_000, 30_000_000)), r.between(2, 900)) + "0)"
	case 4:
		return fmt.Sprintf("select count(*) from (select x.b || y.b || z.b s from t x, t y, t z order by s limit %d)", r.between(10, 1_000_000))
	case 5:
		return fmt.Sprintf("select sum(length(highlight(docs, 0, '<', '>'))) from (select * from docs where docs match 'word%d* or com*' order by rank limit %d)", r.IntN(97), r.between(10, 10_000))
	case 6:
		list := make([]string, r.between(100, 100_000))
		for i := range list {
			list[i] = fmt.Sprint(r.IntN(1_000_000))
		}
		return "select count(*) from t where a in (" + strings.Join(list, ",") + ")"
	case 7:
		return fmt.Sprintf("select count(*) from v%d", r.IntN(12))
	case 8:
		return fmt.Sprintf("select length(group_concat(x.b || y.b)) from t x, t y where x.a < %d", r.between(1, 10_000))
	case 9:
		return fmt.Sprintf("select length(printf('%%%dd', 1))", r.between(1000, 2_000_000_000))
	case 10:
		return fmt.Sprintf("select length(replace(hex(zeroblob(%d)), '00', '%s'))", r.between(1000, 10_000_000), strings.Repeat("x", r.between(1, 1000)))
	case 11:
		return numbers(r.between(1000, 10_000_000)) + "select length(json_group_array(json_object('i', i, 'h', hex(randomblob(20))))) from n"
	case 12:
		return fmt.Sprintf("select count(distinct x.c || y.c) from t x, t y where x.a < %d", r.between(1, 1000))
	case 13:
		object := fmt.Sprintf("(%sselect json_group_object('%%s' || i, i) from n)", numbers(r.between(1000, 100_000)))
		return fmt.Sprintf("select length(json_patch("+object+", "+object+"))", "k", "j")
	case 14:
		return fmt.Sprintf("select length(json_pretty((%sselect json_group_array(i) from n), printf('%%%dd', 1)))", numbers(1000), r.between(10, 10_000_000))
	case 15:
		return "select sum(length(snippet(docs, 0, '<', '>', '…', 60))) from docs where docs match 'common OR word*'"
	case 16:
		polygon := fmt.Sprintf("(%sselect '[' || group_concat('[' || (i %% 2) || ',' || i || ']') || ',[0,0]]' from n)", numbers(r.between(100, 100_000)))
		return "select geopoly_overlap(" + polygon + ", " + polygon + ")"
	case 17:
		return "select count(*) from t x, t y where x.b || y.b glob '*1*2*3*4*5*6*7*8*9*'"
	case 18:
		return fmt.Sprintf("select max(length(s)) from (select group_concat(b) over (order by a rows %d preceding) s from t)", r.between(10, 10_000))
	}
	return fmt.Sprintf("select max(s) from (select sum(x.a) over (partition by y.a %% 10 order by x.b) s from t x, t y where y.a < %d)", r.between(1, 1000))
}

// read returns a read. One of ten has many rows.
func (r expensive) read() string {
	if r.IntN(10) == 0 {
		return "select x.a, y.b, x.c from t x, t y"
	}
	return r.value()
}

// write returns a write. What it stores is small, or removed again by others.
func (r expensive) write() string {
	switch r.IntN(10) {
	case 6: // columns that use each other twice
		columns := "g0 as (a + 1)"
		for i := range r.between(5, 100) {
			columns += fmt.Sprintf(", g%d as (g%d + g%[2]d)", i+1, i)
		}
		return "create table if not exists generated(a, " + columns + ")"
	case 7:
		return "begin; insert into sink " + r.value() + "; rollback"
	case 0:
		return fmt.Sprintf("update t set c = randomblob(%d)", r.between(10, 1000))
	case 1:
		return fmt.Sprintf("create index if not exists i%d on t(b, c, a)", r.IntN(3))
	case 2:
		return fmt.Sprintf("drop index if exists i%d", r.IntN(3))
	case 3:
		return "delete from sink"
	case 4:
		return numbers(r.between(100, 100_000)) + fmt.Sprintf("insert into sink select randomblob(%d) from n", r.between(10, 500))
	case 5:
		return "insert into docs(docs) values('rebuild')"
	}
	return "insert into sink select * from (" + r.value() + ")"
}
