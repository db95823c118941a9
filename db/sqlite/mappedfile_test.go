//go:build unix

package sqlite

import (
	"errors"
	"os"
	"testing"
)

// The pages after the end of a shortened file raise the same signal as a bad sector.
func TestLostPageOfMap(t *testing.T) {
	for name, c := range map[string]struct {
		sql    string
		isHeld bool // the statement has returned a row before
	}{
		"a leaf":           {"SELECT a FROM t", false},
		"an overflow page": {"SELECT a FROM big", false},
		"a page in use":    {"SELECT a FROM t", true},
	} {
		t.Run(name, func(t *testing.T) {
			path := tempFile(t)
			mustExec(t, mustOpen(t, path, WriterOptions(NewClock())), `CREATE TABLE big(a); CREATE TABLE t(a);
				INSERT INTO big VALUES (randomblob(200000));
				WITH c(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM c LIMIT 2000) INSERT INTO t SELECT i FROM c;
				PRAGMA wal_checkpoint(TRUNCATE)`)
			reader, err := Open(path, ReaderOptions())
			if err != nil {
				t.Fatal(err)
			}
			defer reader.Close()
			mustExec(t, reader, "BEGIN; SELECT count(*) FROM big")
			s, _, err := reader.Cached(c.sql)
			if err == nil && c.isHeld {
				_, err = s.Step()
			}
			if err := errors.Join(err, os.Truncate(path, 64<<10)); err != nil {
				t.Fatal(err)
			}
			for row := true; row; {
				row, err = s.Step()
			}
			s.Release()
			if e, is := errors.AsType[*Error](err); !is || e.Code != CodeCorrupt || reader.Panicked() != c.isHeld {
				t.Fatalf("got %v, and Panicked is %t", err, reader.Panicked())
			}
			if !c.isHeld && ask(t, reader, "SELECT count(*) FROM big") != "1" {
				t.Error("the remaining pages cannot be read")
			}
		})
	}
}
