package engine

import (
	"fmt"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/policy"
)

// doubling creates views of which each uses the one before it twice.
func doubling(name string, levels int) string {
	sql := fmt.Sprintf("create view %s0 as select a from t;", name)
	for i := range levels {
		sql += fmt.Sprintf("create view %s%d as select a from %[1]s%[3]d union all select a from %[1]s%[3]d;", name, i+1, i)
	}
	return sql
}

// A short SELECT is not classified, so the reader must refuse it.
func TestExpansionOfShortRead(t *testing.T) {
	t.Parallel()
	e := openEngine(t, Config{})
	newLog(t).must(e, "create table t(a); insert into t values (1)", doubling("v", 13))
	if _, err := e.Quick(model.SessionValues{}, "select a from v3 limit 1", nil, &rows{}); err != nil {
		t.Errorf("a few views: %v", err)
	}
	_, err := e.Quick(model.SessionValues{}, "select a from v13 limit 1", nil, &rows{})
	if err == nil || !strings.Contains(err.Error(), "max_expansion") {
		t.Errorf("many views: %v", err)
	}
}

// A statement that takes SQLite too long to compile is refused before SQLite begins, by the classifier and in an entry
// alike. A smaller one of the same form is executed.
func TestExpansion(t *testing.T) {
	t.Parallel()
	e := openEngine(t, Config{})
	l := newLog(t)
	l.budget = model.UnlimitedBudget()
	l.must(e, "create table t(a); create table fired(a); create table wide("+listOf("c%d", 1900, ",")+")",
		doubling("v", 14), doubling("É", 14), "create trigger tr after insert on fired begin insert into t select a from v9; end")
	for _, test := range []struct {
		sql    func(n int) string
		good   int
		bad    int
		refuse string
	}{
		{func(n int) string { return fmt.Sprintf("select * from v%d", n) }, 9, 13, "max_expansion"},
		{func(n int) string { return fmt.Sprintf(`insert into t select count(*) from "É%d"`, n) }, 9, 13, "max_expansion"},
		{func(n int) string { return "select 1 in (1" + strings.Repeat(",(select count(*) from v9)", n) + ")" }, 2, 20, "max_expansion"},
		{func(n int) string {
			return "select 1 in (1" + strings.Repeat(",(select 1 from (select * from wide))", n) + ")"
		}, 10, 100, "max_expansion"},
		{func(n int) string {
			return "insert into fired select 1" + strings.Repeat(" where 1 in (select a from v9)", n)
		}, 0, 8, "max_expansion"},
		{func(n int) string { return "select 1 in (1" + strings.Repeat(",1", n) + ")" }, 10_000, policy.MaxReadTokens / 2, "max_tokens"},
		{func(n int) string { return "insert into t select 1 in (1" + strings.Repeat(",1", n) + ")" }, 10_000, policy.MaxWriteTokens / 2, "max_tokens"},
		{func(n int) string { return "select 1 in (1" + strings.Repeat(",(select 1)", n) + ")" }, 1000, policy.MaxReadTokens / policy.SelectTokens, "max_tokens"},
		{func(n int) string { return "select 1 in (1" + strings.Repeat(",(select sum(a) from t)", n) + ")" }, policy.MaxAggregates, policy.MaxAggregates + 1, "aggregate functions"},
	} {
		for _, n := range []int{test.good, test.bad} {
			sql := test.sql(n)
			_, classified := e.Classify(t.Context(), sql)
			for way, err := range map[string]error{"classify": classified, "apply": l.run(e, sql).Err} {
				if n == test.good && err != nil || n == test.bad && (err == nil || !strings.Contains(err.Error(), test.refuse)) {
					t.Errorf("%.40s… with %d, %s: %v", sql, n, way, err)
				}
			}
		}
	}
	if err := l.run(e, "alter table fired rename column a to b").Err; err == nil || !strings.Contains(err.Error(), "max_alter_expansion") {
		t.Errorf("ALTER TABLE with views that use each other: %v", err)
	}
	for levels, refuse := range map[int]string{10: "", 16: "max_expansion", 60: "max_expansion"} {
		table := fmt.Sprintf("g%d", levels)
		sql := "create table " + table + "(a, g0 as (a + 1)"
		for i := range levels {
			sql += fmt.Sprintf(`, "G%d" generated always as (g%d + g%[2]d) virtual`, i+1, i)
		}
		if err := l.run(e, sql+", s as (g9 + g9) stored)").Err; (err != nil) != (refuse != "") || err != nil && !strings.Contains(err.Error(), refuse) {
			t.Errorf("%d generated columns: %v", levels, err)
		}
	}
	l.must(e, "insert into g10(a) values(1)")
	if got := rowsOf(t, e, "select g10, s from g10"); got != "2048|2048" {
		t.Errorf("the generated columns are %s", got)
	}
	for _, sql := range []string{"select 1 in (1" + strings.Repeat(",g10", 20) + ") from g10", "alter table g10 add column g14 as (g10 + g10 + g10 + g10 + g10 + g10 + g10 + g10 + g10 + g10 + g10 + g10)"} {
		if err := l.run(e, sql).Err; err == nil || !strings.Contains(err.Error(), "max_expansion") {
			t.Errorf("%.60s: %v", sql, err)
		}
	}
	l.must(e, "drop table g10")
	l.must(e, "drop view v14; drop view v13; drop view v12; drop view v11; drop view É14; drop view É13; drop view É12; drop view É11",
		"alter table fired rename column a to b")
}

func TestExpensive(t *testing.T) {
	t.Parallel()
	long := "insert into t values('" + strings.Repeat("x", policy.ShortText) + "')"
	for text, want := range map[string]bool{"": false, "select 1; select 2": false, long: true, "select 1; " + long: true,
		"select 1; alter table t rename to u": true, strings.Repeat("select 1; ", policy.ShortText): false} {
		if got := policy.Expensive(text); got != want {
			t.Errorf("%.40q: got %t, want %t", text, got, want)
		}
	}
}
