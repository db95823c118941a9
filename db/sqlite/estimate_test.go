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
	restore := c.SaveRowEstimate("main", "t")
	mustExec(t, c, "explain create index i on t(a)")
	raised := rows()
	restore()
	if raised <= before || rows() != before {
		t.Errorf("the estimate was %d, then %d, and is %d", before, raised, rows())
	}
	if c.SaveRowEstimate("temp", "t") != nil {
		t.Error("a table that does not exist has an estimate")
	}
}
