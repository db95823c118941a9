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

// A search in a series has the result of one in a table with its values.
func TestSeriesSearch(t *testing.T) {
	t.Parallel()
	l, e := openAt(t, model.NewestVersion)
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
	for _, version := range []uint32{6, 7} {
		l, e := openAt(t, version)
		l.must(e, "create table t as select value n from generate_series(1, 100)")
		for _, sql := range []string{
			"insert into t select value from generate_series(1) order by value limit 2",
			"insert into t select value from t left join generate_series(1) on value = n",
			"insert into t select value from generate_series(1) where value < 3",
			`drop table if exists main."Generate_Series";`,
			"drop view if exists generate_series; create view generate_series as select 1",
		} {
			if err := l.run(e, sql).Err; (err == nil) != (version == 7) {
				t.Errorf("version %d, %s: %v", version, sql, err)
			}
		}
		if l.run(e, "drop table if exists generate_series").Err == nil {
			t.Errorf("version %d ignores the DROP TABLE of a view", version)
		}
	}
}
