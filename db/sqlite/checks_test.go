package sqlite

import (
	"errors"
	"path/filepath"
	"testing"
)

// A reader with KeepsChecks finds a violated CHECK, and cannot write even without PRAGMA query_only.
func TestKeepsChecks(t *testing.T) {
	path := filepath.Join(t.TempDir(), "db")
	writer, err := Open(path, WriterOptions(nil))
	if err != nil {
		t.Fatal(err)
	}
	defer writer.Close()
	err = writer.Exec("CREATE TABLE t(a CHECK (a > 0)); PRAGMA ignore_check_constraints=on; INSERT INTO t VALUES (-1)")
	if err != nil {
		t.Fatal(err)
	}
	o := ReaderOptions()
	o.KeepsChecks = true
	reader, err := Open(path, o)
	if err != nil {
		t.Fatal(err)
	}
	defer reader.Close()
	if got := ask(t, reader, "PRAGMA quick_check"); got != "CHECK constraint failed in t" {
		t.Errorf("the check reports %q", got)
	}
	for _, sql := range []string{
		"DELETE FROM t", "BEGIN IMMEDIATE", "DROP TABLE t", "PRAGMA user_version=1", "PRAGMA wal_checkpoint", "VACUUM",
	} {
		err := reader.Exec("PRAGMA query_only=off; " + sql)
		if failed, is := errors.AsType[*Error](err); !is || sql != "VACUUM" && failed.Code != CodeReadOnly {
			t.Errorf("%s: %v", sql, err)
		}
	}
	if got := ask(t, writer, "SELECT a FROM t"); got != "-1" {
		t.Errorf("the table has %q", got)
	}
}
