package admin

import (
	"slices"
	"testing"
)

// The steps are those of sqlite.org/eqp.html.
func TestRemarksOnPlans(t *testing.T) {
	const scans, sorts = "  <- may read all rows", "  <- sorts the rows"
	for detail, want := range map[string]string{
		"SCAN t1":                                        scans,
		"SCAN t1 USING COVERING INDEX i2":                scans,
		"SCAN 2024_orders":                               scans,
		"SEARCH t1 USING INDEX i1 (a=?)":                 "",
		"SEARCH t2 USING AUTOMATIC COVERING INDEX (c=?)": "  <- builds this index each time: create it",
		"USE TEMP B-TREE FOR ORDER BY":                   sorts,
		"USE TEMP B-TREE FOR GROUP BY":                   sorts,
		"SCAN CONSTANT ROW":                              "",
		"SCAN 2 CONSTANT ROWS":                           "",
		"SCAN 3-ROW VALUES CLAUSE":                       "",
		"SCAN (subquery-1)":                              "",
		"SCAN json_each VIRTUAL TABLE INDEX 1:":          "",
	} {
		if got := remarkOn(detail); got != want {
			t.Errorf("%s: got %q, want %q", detail, got, want)
		}
	}
}

func TestStatementsWithPlans(t *testing.T) {
	for statement, want := range map[string]bool{
		"select ?":                                true,
		"with c as (select ?) delete from t":      true,
		"update t set a = ?":                      true,
		"insert into t select * from u":           true,
		"insert into t values((select a from u))": true,
		"insert into t values(?)":                 false,
		"REPLACE INTO t VALUES('select')":         false,
		"create table u as select * from t":       false,
		"pragma optimize":                         false,
	} {
		if got := usesRows(statement) && !insertsValues(statement); got != want {
			t.Errorf("%s: got %t", statement, got)
		}
	}
}

// A text is one row for each database. Nodes before 0.4.0 do not count scanned rows.
func TestSumOverNodes(t *testing.T) {
	const text = "select * from t"
	got := sumOverNodes([]topStatement{
		{"n1", statementCost{Database: "shop", Statement: "vacuum", Seconds: 9, Count: 1}},
		{"n1", statementCost{Database: "blog", Statement: text, Seconds: 0.25, Count: 1, Scanned: new(int64(5))}},
		{"n1", statementCost{Database: "shop", Statement: text, Seconds: 0.2, Count: 2, Scanned: new(int64(7))}},
		{"n2", statementCost{Database: "shop", Statement: text, Seconds: 0.1, Count: 3}},
	})
	want := []explained{
		{Database: "shop", Statement: text, Seconds: 0.3, Count: 5, Scanned: 7},
		{Database: "blog", Statement: text, Seconds: 0.25, Count: 1, Scanned: 5},
	}
	if !slices.Equal(got, want) {
		t.Errorf("\n got %+v\nwant %+v", got, want)
	}
}
