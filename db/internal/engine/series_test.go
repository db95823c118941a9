package engine

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/internal/engine/model"
)

// The results follow https://sqlite.org/series.html, in reads and in writes through a view.
func TestGenerateSeries(t *testing.T) {
	t.Parallel()
	l, e := openAt(t, model.NewestVersion)
	l.must(e, "create table t(n); insert into t values (1), (2); create table result(value)")
	for from, want := range map[string]string{
		"(1, 3)": "1,2,3", "(5, 20, 7)": "5,12,19", "(3, 1)": "none", "(5, 0, -2)": "5,3,1", "(1, 3, -1)": "none",
		"(1, 2, 0)": "1,2", "('1', 2.9)": "1,2", "(1, null)": "none", "(7) limit 2": "7,8", "(1, n), t": "1,1,2",
		" where step = 2 and start = 4294967293":           "4294967293,4294967295",
		"(9223372036854775806, 9223372036854775807)":       "9223372036854775806,9223372036854775807",
		"(-1, -9223372036854775808, -9223372036854775808)": "-1",
	} {
		l.must(e, "delete from result; drop view if exists v; create view v as select value from generate_series"+from)
		l.must(e, "insert into result select * from v")
		for _, source := range []string{"v", "result"} {
			if got := answerOf(t, e, "select ifnull(group_concat(value), 'none') from "+source); got != want {
				t.Errorf("%s in %s: got %s, want %s", from, source, got, want)
			}
		}
	}
	if got := answerOf(t, e, "select * from generate_series"); !strings.Contains(got, "needs a start") {
		t.Errorf("without arguments: %s", got)
	}
	l.must(e, "create table generate_series as select 'own'")
	if got := answerOf(t, e, "select * from generate_series"); got != "own" {
		t.Errorf("a table of that name has %s", got)
	}

	l, e = openAt(t, 5)
	if l.run(e, "create table t as select * from generate_series(1, 2)").Err == nil {
		t.Error("execution version 5 has the function, which older nodes lack")
	}
}

// In version 7, a search in a series has the result of one in a column of the type INTEGER.
func TestTypedSeriesSearch(t *testing.T) {
	t.Parallel()
	l, e := openAt(t, 7)
	rng := rand.New(rand.NewPCG(1, 2))
	pick := func(choices string) string {
		list := strings.Split(choices, "|")
		return list[rng.IntN(len(list))]
	}
	const least, most = "-9223372036854775808", "9223372036854775807"
	const operands = "-4|0|3|5|3.0|2.5|-2.5|'3'|' 3e0'|'3x'|''|'inf'|x'33'|null|1e19|-1e19|" + least + "|" + most
	for _, arguments := range []string{
		"-5, 9", "-4, 9, 3", "9, -5, -2", "3, 3", least + "," + most + "," + most, most + "," + least + "," + least,
	} {
		series := "generate_series(" + arguments + ")"
		l.must(e, "drop table if exists t; create table t(value integer); insert into t select * from "+series)
		for range 200 {
			query := "select value from %s where 1"
			for range rng.IntN(4) {
				query += pick(" and| and| and not") + " value " + pick("=|<|<=|>|>=|<>|in") + " (" + pick(operands) + ")"
			}
			query += pick("||| and value in (3, '3', 3.0)")
			query += pick("| order by value| order by value desc") + pick("| limit 2 offset 1")
			got, want := rowsOf(t, e, fmt.Sprintf(query, series)), rowsOf(t, e, fmt.Sprintf(query, "t"))
			if got != want {
				t.Errorf("%s: got %q, want %q", fmt.Sprintf(query, series), got, want)
			}
		}
	}
}

// These statements succeed within the budget of an ordinary write, except in version 6.
func TestSeriesOfVersions(t *testing.T) {
	t.Parallel()
	for _, version := range []uint32{6, 7, 8} {
		l, e := openAt(t, version)
		l.must(e, "create table t as select value n from generate_series(1, 100)")
		for _, sql := range []string{
			"insert into t select value from generate_series(1) order by value limit 2",
			"insert into t select value from t left join generate_series(1) on value = n",
			"insert into t select value from generate_series(1) where value < 3",
			"insert into t select value from t join generate_series(0 + 1) on value = n",
			"insert into t select value from generate_series(-1) where value = 1 or value between 4 and 5",
			"insert into t select value from generate_series(0 + 1) where value in (select 1 union select 2)",
			`drop table if exists main."Generate_Series";`,
			"drop view if exists generate_series; create view generate_series as select 1",
		} {
			if err := l.run(e, sql).Err; (err == nil) != (version >= 7) {
				t.Errorf("version %d, %s: %v", version, sql, err)
			}
		}
		if l.run(e, "drop table if exists generate_series").Err == nil {
			t.Errorf("version %d ignores the DROP TABLE of a view", version)
		}
	}
}

// A query has the same rows with a series as with a recursive query that counts.
func TestSeriesSearch(t *testing.T) {
	t.Parallel()
	l, e := openAt(t, model.NewestVersion)
	l.must(e, `create table t(n, i integer); create index by_n on t(n);
		insert into t values (0, 3), (3, 3), (3.0, -4), (4.5, 5), (null, 6), (6, null)`)
	rng := rand.New(rand.NewPCG(*workloadSeed, 0))
	pick := func(choices string) string {
		list := strings.Split(choices, "|")
		return list[rng.IntN(len(list))]
	}
	var condition func(operands string, depth int) string
	condition = func(operands string, depth int) string {
		if depth > 0 {
			return pick("||||not ") + "(" + condition(operands, depth-1) + pick(" or | or | and ") +
				condition(operands, rng.IntN(depth)) + ")"
		}
		return strings.NewReplacer("A", pick(operands), "B", pick(operands)).Replace(pick(
			"value = A|A = value|value < A|value <= A|value > A|value >= A|value <> A|value is A|value in (A, B)|" +
				"value between A and B|value in (select n from t)|(value, 3) in (select * from t)|(value, 1) > (A, B)"))
	}
	const (
		odd      = "|0|6.8|-2.5|'4'|'x'|null|1 + 1|(select max(i) from t)"
		operands = "-4|0|3|5|3.0|2.5|-2.5|'x'|x'33'|null|1e19|-9223372036854775808|9223372036854775807"
		counted  = `(with recursive a(first, last, d) as (
				select cast(%s as int), cast(%s as int), iif(cast(%s as int) = 0, 1, cast(%[3]s as int))
			), r(value) as (
				select first from a where (last - first) * d >= 0
				union all select value + d from r, a where (last - value - d) * d >= 0
			) select +value as value from r)`
	)
	for range sized(600, 6000) {
		others := []string{"", odd}[rng.IntN(2)]
		argument := func(plain string) string { return pick(plain + others) }
		arguments := []any{argument("-5|-4|0|9"), argument("9|9|3|-5"), argument("1|1|1|3|-2|0")}
		query := "select value from %s where " + condition(operands, rng.IntN(3)) +
			" order by value" + pick("| desc") + pick("|| limit 2 offset 1")
		if rng.IntN(2) == 0 {
			join := strings.Replace(pick("t JOIN %s|%s JOIN t"), "JOIN", pick("|cross|left|right|full")+" join", 1)
			query = "select value, t.rowid from " + join + " on " + condition("n|i|n + 1|3|4.5", rng.IntN(3)) +
				pick("|| where "+condition(operands, rng.IntN(2))) + " order by 1" + pick("| desc") + ", 2"
		}
		series := fmt.Sprintf(query, fmt.Sprintf("generate_series(%s, %s, %s)", arguments...))
		want := rowsOf(t, e, fmt.Sprintf(query, fmt.Sprintf(counted, arguments...)))
		if got := answerOf(t, e, series); got != want {
			t.Errorf("%s: got %q, want %q", series, got, want)
		}
	}
}

// Version 7 keeps its results, also the wrong ones.
func TestSeriesResultsOfVersions(t *testing.T) {
	t.Parallel()
	for i, version := range []uint32{7, 8} {
		l, e := openAt(t, version)
		l.must(e, "create table t(n); insert into t values (1.5), (3.5)")
		for from, want := range map[string][2]string{
			"(0, 6.8) where value = 0 or value > 4":                    {"", "0 5 6"},
			"(0, 6, 0) where value = 0 or value > 4":                   {"", "0 5 6"},
			"(0, n), t where value = 0 or value > 2":                   {"", "0 0 3"},
			"(1, 6.0) where (value = 1 or value = 6) and value / stop": {"6", "6"},
			"(1, 5) where value = '3'":                                 {"3", "3"},
			"(1, 5) where value is '3'":                                {"3", "3"},
			"(1, 5) where value between '2' and ' 3e0'":                {"2 3", "2 3"},
			"(1, 5) where value in (3, '3', 3.0, '4')":                 {"3 4", "3 4"},
			"(1, 5) where value collate nocase in (3, '3')":            {"3", "3"},
			"(1, 5) where (value, 1) in (values (3, 1), ('3', 1))":     {"3", "3"},
			"(1, 5.5) where value = 3 or value = '3'":                  {"3", "3"},
			"(1, n), t where value in (select '1')":                    {"1 1", "1 1"},
			"(1, 2) where value <> '1'":                                {"2", "1 2"}, // as in sqlite3
			"(1, 0); insert into s values ('007')":                     {"7", "007"},
		} {
			l.must(e, "drop table if exists s; create table s as select value from generate_series"+from)
			if got := rowsOf(t, e, "select * from s order by 1"); got != want[i] {
				t.Errorf("version %d, %s: got %q, want %q", version, from, got, want[i])
			}
		}
	}
}

// The searches for the sides of an OR find the rows of a scan, also with arguments from another table or a view.
func TestSeriesWithJoinedArguments(t *testing.T) {
	t.Parallel()
	l, e := openAt(t, model.NewestVersion)
	l.must(e, `create table t(a, r real, s text); insert into t select column1, column1, column1
			from (values (0), (2), (6.8), ('4'), ('x'), (x'33'), (null));
		create view v as select rowid id, *, 5 + abs(random() % 99) / 100.0 dice, (select 5) five from t`)
	for _, from := range []string{"v, %s where", "v left join %s on", "v left join %s where", "%s join v on"} {
		for _, x := range []string{"a", "r", "s", "-a + 7", "dice", "dice + 1", "case when id then dice end", "five"} {
			for _, arguments := range []string{"(X, 9)", "(0, X)", "(0, 9, X)"} {
				query := "select id, value from " +
					fmt.Sprintf(from, "generate_series"+strings.ReplaceAll(arguments, "X", x)) +
					" %svalue = id or value = 0 or value > 4 order by 1, 2"
				got, want := rowsOf(t, e, fmt.Sprintf(query, "")), rowsOf(t, e, fmt.Sprintf(query, "+"))
				if got != want {
					t.Errorf("%s: got %q, want %q", query, got, want)
				}
			}
		}
	}
}

// Four times the rows take about four times the steps.
func TestSeriesJoinsAreLinear(t *testing.T) {
	t.Parallel()
	l, e := openAt(t, model.NewestVersion)
	l.budget = model.UnlimitedBudget()
	for _, from := range []string{
		"generate_series(1, N) left join (select at / 60 minute, count(*) from t group by 1) on minute = value",
		"generate_series(1, N) join (select at / 60 minute, count(*) from t group by 1) on minute = value",
		"generate_series(1, N) left join t on number = value where number is null",
		"generate_series(1, N) left join t on at / 61 = value",
		"generate_series(1, N) join t on number between value and value + 1",
		"generate_series(1, N) join t on value between number and number + 1",
		"generate_series(1, N) where exists (select 1 from t where number = value)",
		"generate_series(1, N) where value not in (select number from t)",
		"generate_series(1, N) a join generate_series(1, N + 0) b using (value)",
		"t left join generate_series(1, N + 0) on value = number",
		"t left join generate_series(1, N) on value = number or value = at",
		"t left join generate_series(1, N + 0.5) on value = number or value = at",
		"t join generate_series(number, N) on value = number or value = at",
		"t, generate_series(number, number + 2) where value in (select at from t)",
	} {
		steps := func(n string) int64 {
			l.must(e, `drop table if exists t; create table t(number primary key, at integer);
				create index i on t(at / 61); insert into t select value, value * 61 from generate_series(1, `+n+")")
			return l.must(e, "insert into t(at) select count(*) from "+strings.ReplaceAll(from, "N", n)).Steps
		}
		if few, many := steps("300"), steps("1200"); few == 0 || many > 5*few {
			t.Errorf("%s takes %d and %d steps", from, few, many)
		}
	}
}
