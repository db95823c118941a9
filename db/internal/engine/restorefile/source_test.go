package restorefile

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/sqlite"
)

// SQLite reads definitions that PRAGMA writable_schema has given another letter case, so a restore keeps them.
func TestEditedDefinitions(t *testing.T) {
	const count = "select (select count(*) from sqlite_schema) || (select count(*) from v) || (select count(*) from log)"
	for _, edit := range []string{"sql = lower(sql)", "sql = 'Create' || substr(sql, 7)", "type = upper(type)"} {
		file := plainFile(t, `create table t(a unique, b); create unique index i on t(b); create view v as select * from t;
			create table log(a); create trigger logs after insert on t begin insert into log values(1); end;
			insert into t values(1, 1), (2, 2); pragma writable_schema=on; update sqlite_schema set `+edit)
		r, err := PrepareRestore(t.Context(), file, filepath.Join(t.TempDir(), "prepared"))
		if err != nil {
			t.Fatalf("%s: %v", edit, err)
		}
		conn, err := sqlite.Open(r.Path, sqlite.Options{})
		if err != nil {
			t.Fatal(err)
		}
		got, err := model.QueryInt(conn, count)
		if err := errors.Join(err, conn.Close()); err != nil || got != 622 {
			t.Errorf("after %s, the numbers of objects and rows are %d: %v", edit, got, err)
		}
	}
}

// A fresh file is used as it is, unless its free pages could show what was dropped.
func TestFreshFiles(t *testing.T) {
	const table = "pragma auto_vacuum=2; create table t(a); insert into t values('kept');"
	const dropped = "create table u(a); insert into u values(printf('%.9000c secret', 'x')); drop table u"
	for sql, isRewritten := range map[string]bool{table: false, table + dropped: true} {
		source := plainFile(t, sql)
		before, err := os.ReadFile(source)
		if err != nil {
			t.Fatal(err)
		}
		r, err := RestoreOptions{IsFresh: true}.Prepare(t.Context(), source, filepath.Join(t.TempDir(), "prepared"))
		if err != nil {
			t.Fatal(err)
		}
		after, err := os.ReadFile(r.Path)
		if err := errors.Join(err, CheckRestorable(t.Context(), r.Path, model.Newest())); err != nil {
			t.Fatal(err)
		}
		if bytes.Equal(before, after) == isRewritten || bytes.Contains(after, []byte("secret")) ||
			r.SHA256 != sha256.Sum256(after) || r.Tables != 1 {
			t.Errorf("%s: %d bytes become %d with %d tables", sql, len(before), len(after), r.Tables)
		}
	}
}
