package sqlite

import (
	"testing"

	lib "modernc.org/sqlite/lib"
)

// After splits, the cache expects no page beyond the file. A rollback still removes the pages that they have added.
func TestSplitsKeepLargestPage(t *testing.T) {
	c := mustOpen(t, tempFile(t), WriterOptions(NewClock()))
	mustExec(t, c, "create table t(k primary key) without rowid")
	for _, end := range []string{"commit", "rollback", "commit"} {
		mustExec(t, c, "begin; insert into t select randomblob(100) from generate_series(1, 2000)")
		p, pages := c.pager()
		if largest := at[lib.TPCache1](at[lib.TPCache](p.FpPCache).FpCache).FiMaxKey; int64(largest) != pages {
			t.Errorf("the largest page of the cache is %d of %d", largest, pages)
		}
		mustExec(t, c, end)
	}
	if got := ask(t, c, "pragma integrity_check") + ask(t, c, "select count(*) from t"); got != "ok4000" {
		t.Errorf("got %s", got)
	}
}
