package sqlite

import (
	"testing"

	lib "modernc.org/sqlite/lib"
)

func TestRowEstimate(t *testing.T) {
	c := inMemory(t)
	mustExec(t, c, "create table t(a); insert into t values(1), (2); analyze")
	rows := func() lib.TLogEst { return at[lib.TTable](c.tableEntry(0, "t").Fdata).FnRowLogEst }
	before := rows()
	for name, restore := range map[string]func(){
		"SaveRowEstimate": c.SaveRowEstimate("main", "t"),
		"RowEstimateOf":   RowEstimateOf(c, "main", "t").Restore,
	} {
		mustExec(t, c, "explain create index i on t(a)")
		raised := rows()
		restore()
		if raised <= before || rows() != before {
			t.Errorf("%s: the estimate was %d, then %d, and is %d", name, before, raised, rows())
		}
	}
	absent := RowEstimateOf(c, "temp", "t")
	absent.Restore()
	if absent != (RowEstimate{}) {
		t.Error("a table that does not exist has an estimate")
	}
}
