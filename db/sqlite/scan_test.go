package sqlite

import "testing"

// A statement scans if its cost grows with a stored table, whatever its arguments are.
func TestScans(t *testing.T) {
	c := inMemory(t)
	mustExec(t, c, "CREATE TABLE t(id INTEGER PRIMARY KEY, indexed UNIQUE, other)")
	for sql, want := range map[string]bool{
		"SELECT * FROM t WHERE id = ?":             false,
		"UPDATE t SET other = 1 WHERE indexed = ?": false,
		"INSERT INTO t(other) VALUES(1), (2)":      false,
		"SELECT 1 UNION SELECT 2":                  false,
		"SELECT * FROM t WHERE other = ?":          true,
		"SELECT indexed FROM t ORDER BY 1 DESC":    true,
		"UPDATE t SET other = 1":                   true,
		"DELETE FROM t":                            true,
	} {
		if got := handleOf(t, c, sql).Scans(); got != want {
			t.Errorf("%s: got %v", sql, got)
		}
	}
}
