package engine

import (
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
