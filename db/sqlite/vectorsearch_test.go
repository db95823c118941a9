package sqlite

import "testing"

// A search can be interrupted during its scan, and its connection can be closed while it is open. Both free its query.
func TestVectorSearchEnds(t *testing.T) {
	c := inMemory(t)
	mustExec(t, c, `CREATE TABLE t(v F32_BLOB(2)); CREATE INDEX i ON t(libsql_vector_idx(v));
		WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 2000) INSERT INTO t SELECT vector(json_array(1, i)) FROM n`)
	const search = "SELECT id FROM vector_top_k('i', '[1, 7]', 5)"
	statements, calls := len(c.statements), 0
	c.SetProgress(1000, func() bool {
		if calls++; calls == 3 {
			c.Interrupt()
		}
		return false
	})
	wantCode(t, "the interrupted search", run(c, search), CodeInterrupt)
	if got := ask(t, c, search); got != "7" || len(c.statements) != statements {
		t.Errorf("the next search finds %s, and leaves %d statements instead of %d", got, len(c.statements), statements)
	}
	open, _, err := c.Prepare(search)
	if err != nil {
		t.Fatal(err)
	}
	if row, err := open.Step(); !row {
		t.Fatal(err)
	}
	if err := c.Close(); err != nil || len(c.vectors.searches) != 0 {
		t.Errorf("closing leaves %d searches: %v", len(c.vectors.searches), err)
	}
}
