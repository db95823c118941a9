package engine

import (
	"testing"

	"github.com/rsqld/rsqld/db/internal/engine/model"
)

// After each change of the statistics, a reader that has run a query before has the plan of a new connection.
func TestReadsUseNewStatistics(t *testing.T) {
	t.Parallel()
	const (
		// The first row tells the index.
		query = "select c from t where a = 1 and b = 1 limit 1"
		grow  = "with recursive n(i) as (select 2 union all select i+1 from n where i < 3000) " +
			"insert into t select 1, i, 0 from n;"
		favour = "update sqlite_stat1 set stat = iif(idx = 'by_b', '100 1 1', '100 100 100'); delete from sqlite_stat4;"
	)
	for _, change := range []string{
		grow + "analyze", grow + "analyze t", grow + "pragma optimize", grow + "analyze; create table more(a)", favour,
		"insert into hook values(1)", "delete from sqlite_stat1; delete from sqlite_stat4", "drop index by_a",
		"drop table sqlite_stat1; drop table sqlite_stat4",
	} {
		for _, inTransaction := range []bool{false, true} {
			l, e := openAt(t, model.NewestVersion)
			l.budget = model.UnlimitedBudget()
			l.must(e, `create table t(a, b, c); create index by_a on t(a, c); create index by_b on t(b, c desc);
				insert into t values(1, 1, 'a'), (1, 1, 'b');
				with recursive n(i) as (select 2 union all select i+1 from n where i < 99)
					insert into t select i, 1, 0 from n;
				analyze; create table hook(a); create trigger g after insert on hook begin `+favour+" end")
			plan := func(e *Engine) string { return rowsOf(t, e, "explain query plan "+query) + rowsOf(t, e, query) }
			before := plan(e)
			if inTransaction {
				x := l.begin(e)
				x.must(change)
				x.finish()
			} else {
				l.script(change)
			}
			l.script("insert or rollback into t(rowid) values(1)") // the batch is executed twice
			l.apply(e)
			if got, want := plan(e), plan(openEngine(t, copyFiles(t, e))); got != want || got == before {
				t.Errorf("%s:\nbefore %s\n   got %s\n  want %s", change, before, got, want)
			}
		}
	}
}
