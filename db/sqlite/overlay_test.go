package sqlite

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

// openOverlay opens an overlay of what snapshot sees, with a file of limited size.
func openOverlay(t *testing.T, snapshot *Conn, limit int64) (*Overlay, *Conn) {
	t.Helper()
	file, err := os.Create(filepath.Join(t.TempDir(), "view"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { file.Close() })
	mustExec(t, snapshot, "BEGIN")
	overlay, err := NewOverlay(snapshot, file, limit)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(overlay.Close)
	return overlay, mustOpen(t, file.Name(), OverlayOptions(NewClock(), overlay))
}

// valueOf returns the only value of a query as text.
func valueOf(t *testing.T, c *Conn, sql string) string {
	t.Helper()
	s, _, err := c.Prepare(sql)
	if err != nil {
		t.Fatal(err)
	}
	defer s.Release()
	if _, err := s.Step(); err != nil {
		t.Fatal(err)
	}
	return s.ColumnText(0)
}

// An overlay begins with the content of its snapshot and changes independently of the database.
func TestOverlay(t *testing.T) {
	path := tempFile(t)
	writer := mustOpen(t, path, WriterOptions(NewClock()))
	mustExec(t, writer, `CREATE TABLE t(id INTEGER PRIMARY KEY, a); CREATE TABLE gone(a);
		INSERT INTO gone VALUES (zeroblob(1000000)), (zeroblob(1000000));
		WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 2000) INSERT INTO t SELECT i, 'some text of row ' || i FROM n`)
	if _, _, err := writer.WALCheckpoint(CheckpointTruncate); err != nil {
		t.Fatal(err)
	}
	mustExec(t, writer, "UPDATE t SET a = 'newer' WHERE id = 7") // in the write-ahead log
	snapshot := mustOpen(t, path, ReaderOptions())
	overlay, c := openOverlay(t, snapshot, 100<<20)
	mustExec(t, writer, "DELETE FROM t")
	mustExec(t, c, `BEGIN; UPDATE t SET a = a || '!' WHERE id % 2 = 1; DELETE FROM t WHERE id > 1900; DROP TABLE gone; PRAGMA incremental_vacuum;
		CREATE INDEX t_a ON t(a); CREATE TABLE more(a); INSERT INTO more VALUES (zeroblob(3000000))`)
	for sql, want := range map[string]string{
		"SELECT count(*) FROM t":                             "1900",
		"SELECT a FROM t WHERE id = 7":                       "newer!",
		"SELECT id FROM t WHERE a = 'some text of row 1800'": "1800",
		"SELECT length(a) FROM more":                         "3000000",
		"PRAGMA integrity_check":                             "ok",
	} {
		if got := valueOf(t, c, sql); got != want {
			t.Errorf("%s: %s, want %s", sql, got, want)
		}
	}
	if err := c.Flush(); err != nil {
		t.Fatal(err)
	}
	if written := overlay.Written(); written < 3_000_000 || written > 6_000_000 || overlay.Err() != nil {
		t.Errorf("the overlay has written %d bytes, %v", written, overlay.Err())
	}
	if got := valueOf(t, writer, "SELECT count(*) FROM t") + valueOf(t, snapshot, "SELECT count(*) FROM t") + valueOf(t, writer, "SELECT count(*) FROM gone"); got != "020002" {
		t.Errorf("rows outside of the overlay: %s", got)
	}
}

// An overlay that reaches the limit of its file ends the statement like a full disk, and says why.
func TestOverlayIsLimited(t *testing.T) {
	path := tempFile(t)
	mustExec(t, mustOpen(t, path, WriterOptions(NewClock())), "CREATE TABLE t(a)")
	overlay, c := openOverlay(t, mustOpen(t, path, ReaderOptions()), 1<<20)
	mustExec(t, c, "INSERT INTO t VALUES (zeroblob(500000))")
	wantCode(t, "beyond the limit", c.Exec("INSERT INTO t VALUES (zeroblob(900000))"), CodeFull)
	if !errors.Is(overlay.Err(), ErrOverlayFull) {
		t.Errorf("the error of the overlay is %v", overlay.Err())
	}
}

// The bytes that a statement holds are equal whether it is new or from the cache, and whatever it has held before.
func TestHeld(t *testing.T) {
	c := inMemory(t)
	mustExec(t, c, "CREATE TABLE t(a); INSERT INTO t VALUES (zeroblob(100000)), (randomblob(10000)), ('short'), (NULL)")
	var held int64
	c.SetProgress(1, func() bool {
		held += c.RegisterBytes()
		return false
	})
	run := func(sql string, length int) int64 {
		held = 0
		s, _, err := c.Cached(sql)
		if err != nil {
			t.Fatal(err)
		}
		defer s.Release()
		if err := errors.Join(s.BindInt64(1, int64(length)), s.BindBlob(2, make([]byte, length))); err != nil {
			t.Fatal(err)
		}
		for row := true; row; {
			if row, err = s.Step(); err != nil {
				t.Fatal(err)
			}
		}
		return held
	}
	for _, sql := range []string{
		"SELECT a || 'x', hex(randomblob(?1)), ?2 FROM t ORDER BY a",
		"INSERT INTO t SELECT randomblob(?1) FROM t WHERE ?2 IS NOT a LIMIT 1",
		"SELECT max(hex(a)) FROM t WHERE length(a) > ?1 AND a <> ?2",
		"SELECT hex(randomblob(?1)), CASE WHEN a IS NULL THEN ?2 END FROM t", // loads the argument at the last row
	} {
		first := run(sql, 1000)
		if first < 1000 {
			t.Errorf("%s holds %d bytes", sql, first)
		}
		run(sql, 50_000)
		mustExec(t, c, "DELETE FROM t WHERE rowid > 4")
		if again := run(sql, 1000); again != first {
			t.Errorf("%s holds %d bytes, and from the cache %d", sql, first, again)
		}
		mustExec(t, c, "DELETE FROM t WHERE rowid > 4")
	}
	if held := c.RegisterBytes(); held != 0 {
		t.Errorf("%d bytes are held while nothing runs", held)
	}
}
