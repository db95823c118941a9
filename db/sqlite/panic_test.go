package sqlite

import (
	"errors"
	"testing"
)

// panics calls f and reports whether it panicked.
func panics(f func()) (panicked bool) {
	defer func() { panicked = recover() != nil }()
	f()
	return false
}

// A connection that panicked in the middle of a statement cannot be used any more, and holds no lock after Close:
// others can write, and the write-ahead log can begin anew.
func TestPanicked(t *testing.T) {
	for name, sql := range map[string]string{
		"a read":  "SELECT sum(a.i) FROM t a, t b, t c",
		"a write": "INSERT INTO t SELECT a.i FROM t a, t b, t c",
	} {
		t.Run(name, func(t *testing.T) {
			path := tempFile(t)
			other := mustOpen(t, path, WriterOptions(NewClock()))
			mustExec(t, other, "CREATE TABLE t AS WITH RECURSIVE c(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM c LIMIT 100) SELECT i FROM c")
			c, err := Open(path, WriterOptions(NewClock()))
			if err != nil {
				t.Fatal(err)
			}
			s, _, err := c.Cached(sql)
			if err != nil {
				t.Fatal(err)
			}
			steps := 0
			c.SetProgress(1000, func() bool {
				if steps++; steps == 100 {
					panic("a test")
				}
				return false
			})
			if !panics(func() { s.Step() }) || !c.Panicked() {
				t.Fatal("the statement does not panic")
			}
			s.Release()
			_, prepared := s.Step()
			if errs := []error{c.Exec("SELECT 1"), prepared, c.Close()}; !errors.Is(errs[0], errPanicked) || !errors.Is(errs[1], errPanicked) || !errors.Is(errs[2], errPanicked) {
				t.Errorf("got errors %v", errs)
			}
			mustExec(t, other, "INSERT INTO t VALUES (0)")
			if got := ask(t, other, "PRAGMA wal_checkpoint(TRUNCATE)"); got != "0" {
				t.Errorf("the write-ahead log cannot begin anew: busy is %s", got)
			}
			if got := ask(t, other, "SELECT count(*) FROM t"); got != "101" {
				t.Errorf("%s rows, want 101", got)
			}
		})
	}
}
