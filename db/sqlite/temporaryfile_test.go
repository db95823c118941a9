package sqlite

import (
	"errors"
	"fmt"
	"os"
	"testing"
)

// space is a TempSpace with a limit.
type space struct {
	limit, used, most int64
}

var errNoSpace = errors.New("no more temporary files")

func (s *space) Take(bytes int64) error {
	if s.used+bytes > s.limit {
		return errNoSpace
	}
	s.used += bytes
	s.most = max(s.most, s.used)
	return nil
}

func (s *space) Free(bytes int64) { s.used -= bytes }

// What sorts, temporary tables and indexes have beyond the cache is written to files within the limit, and the space is
// free afterwards.
func TestTemporaryFiles(t *testing.T) {
	if testing.Short() {
		t.Skip("too long for -short")
	}
	const numbers = "WITH RECURSIVE c(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM c LIMIT 20000) "
	for name, sql := range map[string]string{
		"a sort":             numbers + "SELECT count(*) FROM (SELECT randomblob(1000) b FROM c ORDER BY b LIMIT 20000 OFFSET 1)",
		"distinct values":    numbers + "SELECT count(*) FROM (SELECT DISTINCT randomblob(1000) b FROM c)",
		"a materialized CTE": numbers + ", m AS MATERIALIZED (SELECT i, randomblob(1000) b FROM c) SELECT count(*) FROM m a, m b WHERE a.i = b.i",
	} {
		t.Run(name, func(t *testing.T) {
			path := tempFile(t)
			mustOpen(t, path, WriterOptions(NewClock()))
			o, s := ReaderOptions(), &space{limit: 100 << 20}
			o.CacheBytes, o.TempDir, o.TempSpace = 1<<20, t.TempDir(), s
			c := mustOpen(t, path, o)
			if err := run(c, sql); err != nil || s.most < 15<<20 || s.used != 0 {
				t.Errorf("got error %v, %d bytes of files at most and %d afterwards", err, s.most, s.used)
			}
			s.limit = 5 << 20
			if err := run(c, sql); !errors.Is(err, errNoSpace) || s.used != 0 {
				t.Errorf("beyond the limit: got error %v, %d bytes afterwards", err, s.used)
			}
			if left, err := os.ReadDir(o.TempDir); err != nil || len(left) > 0 {
				t.Errorf("left in the directory: %v, %v", left, err)
			}
		})
	}
}

// The journal of a savepoint is in memory as long as it is small, and in a file then. Both undo the same.
func TestSavepointSpills(t *testing.T) {
	o, s := WriterOptions(NewClock()), &space{limit: 1 << 30}
	o.TempDir, o.TempSpace = t.TempDir(), s
	c := mustOpen(t, tempFile(t), o)
	mustExec(t, c, `CREATE TABLE t AS WITH RECURSIVE c(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM c LIMIT 2000) SELECT i, zeroblob(3000) b FROM c`)
	for _, test := range []struct {
		rows  int
		spill bool
	}{{10, false}, {2000, true}} {
		s.most = 0
		mustExec(t, c, "BEGIN; UPDATE t SET i = i; SAVEPOINT s")
		mustExec(t, c, fmt.Sprintf("UPDATE t SET b = randomblob(3000) WHERE i <= %d", test.rows))
		if spilled := s.most > 0; spilled != test.spill {
			t.Errorf("%d rows: a file was written: %t, want %t", test.rows, spilled, test.spill)
		}
		mustExec(t, c, "ROLLBACK TO s; COMMIT")
		if got := ask(t, c, "SELECT count(*) FROM t WHERE b = zeroblob(3000)"); got != "2000" {
			t.Errorf("%d rows: %s rows are as before, want 2000", test.rows, got)
		}
	}
}
