package engine

import (
	"fmt"
	"testing"
)

// A column has the declared type of the table column from which its values come, also through max and min.
func TestDeclaredTypes(t *testing.T) {
	t.Parallel()
	e := openEngine(t, Config{})
	l := newLog(t)
	l.must(e, `create table t(id integer primary key, at datetime, day date, text varchar(9)); create view v as select max(at) as newest from t;
		insert into t values(1, '2024-01-01 00:00:00', '2024-01-02', 'a')`)
	for query, want := range map[string]string{
		"select at, day from t":                          "[DATETIME DATE]",
		"select max(at), MIN ( t.day ), count(*) from t": "[DATETIME DATE ]",
		"select text, max(at) as m from t group by text having max(id) > 0 order by max(day)": "[VARCHAR(9) DATETIME]",
		"select m from (select max(at) as m from t)":                                          "[DATETIME]",
		"with x(m) as (select min(day) from t) select (select m from x), max(m, 2) from x":    "[DATE ]",
		"select newest from v": "[]",
		"select max(at, day), max(distinct at), max(at) over (), max(at) filter (where id), max(at) from t": "[    DATETIME]",
		"select max(at) || '', max(length(at)), 'max(at)', datetime(max(at)) from t":                        "[   ]",
		"select max(at) from t where day = (select max(day) from t) -- max(":                                "[DATETIME]",
		"select max(at) from t having max(at) > ''":                                                         "[]",
	} {
		var s rows
		if _, err := e.Query(t.Context(), e.NewSessionValues(), query, nil, &s); err != nil {
			t.Errorf("%s: %v", query, err)
			continue
		}
		var got []string
		for _, column := range s.columns {
			got = append(got, column.DeclaredType)
		}
		if fmt.Sprint(got) != want {
			t.Errorf("%s: got %v, want %s", query, got, want)
		}
	}
}
