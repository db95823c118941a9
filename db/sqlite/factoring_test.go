package sqlite

import (
	"fmt"
	"strings"
	"testing"
)

// numbered returns n copies of a text, in which # is the number of the copy.
func numbered(n int, text string) string {
	var all strings.Builder
	for i := range n {
		all.WriteString(strings.ReplaceAll(text, "#", fmt.Sprint(i+1)))
	}
	return all.String()
}

// SQLite compares each factored constant with the others, so no statement may have many. That also holds after SQLite
// has compiled it again. The rows are those of a statement with factoring.
func TestFactoring(t *testing.T) {
	const n = maxFactored + 1
	arms := "case a" + numbered(n, " when # then -#") + " end"
	for _, sql := range []string{
		"update t set b = " + arms,
		"delete from t where -7 = " + arms,
		"insert into t select 1, " + arms + " from t",
		"insert into t values " + numbered(n, "(#, # + 1), ") + "(0, 0)",
		"delete from t where a in (" + numbered(n, "#, ") + "b)",
		"delete from t where a in (" + numbered(n, "(#), ") + "b)",
	} {
		var rows [2]string
		for i, limited := range []bool{false, true} {
			c := inMemory(t)
			c.SetAuthorizer("", func(Action) Decision { return Allow })
			c.LimitFactoring(limited)
			mustExec(t, c, "create table t(a, b); insert into t values (7, 0), (-7, 0)")
			s, _, err := c.Prepare(sql)
			if err != nil {
				t.Fatal(err)
			}
			first := s.factored()
			mustExec(t, c, "create index i on t(b)")
			if _, err := s.Step(); err != nil {
				t.Fatal(err)
			}
			if again := s.factored(); limited && max(first, again) > 0 || !limited && min(first, again) < n-1 {
				t.Errorf("%.40s, limited %t: %d and then %d factored constants", sql, limited, first, again)
			}
			rows[i] = ask(t, c, "select group_concat(a || ' ' || quote(b)) from t")
		}
		if rows[0] != rows[1] {
			t.Errorf("%.40s leaves the rows %.40s instead of %.40s", sql, rows[1], rows[0])
		}
	}
}

// A long list of constants does not make a statement compute its other constants for each row.
func TestPlainListsKeepFactoring(t *testing.T) {
	for _, sql := range []string{
		"select * from t where b > date('now') and a in (" + numbered(maxFactored, "-#, '#', ") + "null)",
		"select * from t, (values " + numbered(maxFactored, "(#, ?), ") + "(0, 0)) where b > date('now')",
	} {
		if hasManyOperands(sql) {
			t.Errorf("%.60s is not factored", sql)
		}
	}
}
