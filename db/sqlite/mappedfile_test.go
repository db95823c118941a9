//go:build unix

package sqlite

import (
	"errors"
	"os"
	"testing"

	"modernc.org/libc"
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

func TestMapLastsUntilFileIsResized(t *testing.T) {
	path := tempFile(t)
	writer := mustOpen(t, path, WriterOptions(NewClock()))
	mustExec(t, writer, "CREATE TABLE t(a, b)")
	reader := mustOpen(t, path, ReaderOptions())
	const sums = "SELECT count(*) || ' ' || total(a) || ' ' || total(unicode(hex(substr(b, -1)))) FROM t"
	ask(t, reader, sums)

	f, removed := reader.vfs.mapped, false
	base, spy := f.base, *f.base
	spy.FxUnfetch = keepMethod(&f.layer, func(tls *libc.TLS, file uintptr, offset int64, page uintptr) int32 {
		removed = removed || page == 0
		return function[unfetchMethod](base.FxUnfetch)(tls, file, offset, page)
	})
	f.base = &spy

	const (
		checkpoint = "PRAGMA wal_checkpoint(TRUNCATE);"
		shrink     = "DELETE FROM t; PRAGMA incremental_vacuum;" + checkpoint
		grow       = `WITH c(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM c LIMIT 50)
			INSERT INTO t SELECT 1000 + i, randomblob(30000) FROM c;` + checkpoint
	)
	for _, step := range []struct {
		sql     string
		removes bool
	}{
		{grow, true},
		{"UPDATE t SET a = a + 1", false},
		{"UPDATE t SET a = a + 1;" + checkpoint, false},
		{shrink + grow, false},
		{shrink, true},
		{grow, true},
	} {
		removed = false
		mustExec(t, writer, step.sql)
		if got, want := ask(t, reader, sums), ask(t, writer, sums); got != want || removed != step.removes {
			t.Errorf("%s: got %s, want %s; the map was removed: %t", step.sql, got, want, removed)
		}
	}
}
