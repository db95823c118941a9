package engine

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/sqlite"
)

// Only errors that are known to depend on the entry and the rows become results. All others are errors of the
// environment.
func TestDeterministic(t *testing.T) {
	t.Parallel()
	own := []error{&model.PolicyError{}, &model.LimitError{}, &model.ArgumentError{}, &model.VetoError{}, model.Refuse(errors.New("x")), model.ErrTokenUsed, model.ErrMemberKey}
	for _, err := range own {
		if !model.Deterministic(err) || !model.Deterministic(fmt.Errorf("wrapped: %w", err)) {
			t.Errorf("%T %v is the environment's", err, err)
		}
	}
	for _, err := range []error{errors.New("anything"), model.ErrClosed, sqlite.ErrClosed} {
		if model.Deterministic(err) {
			t.Errorf("%v is deterministic", err)
		}
	}
	codes := map[int]bool{
		1: true, 4: true, 18: true, 19: true, 787: true, 2067: true, 531: false, 20: true, 23: true, 25: true, 267: true, 518: true,
		5: false, 6: false, 7: false, 8: false, 9: false, 10: false, 778: false, 11: false, 13: false, 14: false, 26: false, 516: false, 9999: false,
	}
	for code, want := range codes {
		if got := model.Deterministic(&sqlite.Error{Code: code & 0xff, Extended: code}); got != want {
			t.Errorf("code %d: deterministic %t, want %t", code, got, want)
		}
	}
}

// The error for a configurable limit contains the word "setting"; that for a fixed limit does not.
func TestLimitErrorNamesSettings(t *testing.T) {
	t.Parallel()
	for name, want := range map[string]string{model.SettingMaxRows: "the limit of the setting sql.max_rows:", "sql.max_spool": "the limit sql.max_spool:"} {
		if err := (&model.LimitError{Setting: name, Limit: 7, Unit: "rows"}); !strings.Contains(err.Error(), "more than 7 rows, "+want) {
			t.Errorf("%v does not say %q", err, want)
		}
	}
}

// corrupt overwrites the root page of a table. The engine must be closed.
func corrupt(t *testing.T, e *Engine, table string) {
	t.Helper()
	conn, err := sqlite.Open(e.file(), sqlite.CheckpointOptions())
	if err != nil {
		t.Fatal(err)
	}
	page, err := model.QueryInt(conn, "select rootpage from sqlite_schema where name = '"+table+"'")
	if err := errors.Join(err, conn.Close()); err != nil {
		t.Fatal(err)
	}
	file, err := os.OpenFile(e.file(), os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	_, err = file.WriteAt(bytes.Repeat([]byte{0xa5}, sqlite.PageSize), (page-1)*sqlite.PageSize)
	if err := errors.Join(err, file.Close()); err != nil {
		t.Fatal(err)
	}
}

// TestDamageFoundByARead: after a read has found that the database is damaged, Damage returns the error and Snapshot
// fails, until a snapshot replaces the database. Errors that statements can cause are not considered damage.
func TestDamageFoundByARead(t *testing.T) {
	t.Parallel()
	e, l := openEngine(t, Config{}), newLog(t)
	l.must(e, "create table t(a); insert into t values(1); create table whole(a)",
		"create virtual table f using fts5(b, content='whole', content_rowid='a'); insert into f(rowid, b) values(1, 'x')")
	image := snapshotOf(t, e)
	content := delivered(t, image, t.TempDir())
	if _, err := e.Query(t.Context(), model.SessionValues{}, "select b from f('x')", nil, new(rows)); err == nil {
		t.Fatal("a virtual table that disagrees with its content is read")
	}
	if err := e.Damage(); err != nil {
		t.Errorf("a virtual table that disagrees with its content is taken for damage: %v", err)
	}
	if err := e.Close(); err != nil {
		t.Fatal(err)
	}
	corrupt(t, e, "t")
	e = openEngine(t, Config{Dir: e.config.Dir})
	rowsOf(t, e, "select * from whole")
	if err := e.Damage(); err != nil {
		t.Errorf("before a read of the damaged page: %v", err)
	}
	if _, err := e.Query(t.Context(), model.SessionValues{}, "select * from t", nil, new(rows)); !model.Damaged(err) {
		t.Fatalf("reading what is damaged: %v", err)
	}
	if err := e.Damage(); !model.Damaged(err) {
		t.Errorf("afterwards the engine says %v", err)
	}
	if taken, err := e.set.Snapshot(); err == nil {
		t.Error("it gives its pages to others", taken.Close())
	}
	l.must(e, "insert into whole values(2)") // entries that do not use the damaged page are applied

	if err := e.set.Restore(image.Meta(), content); err != nil {
		t.Fatal(err)
	}
	if err := e.Damage(); err != nil {
		t.Errorf("after a snapshot took its place: %v", err)
	}
	l.apply(e)
	if got := rowsOf(t, e, "select * from t, whole"); got != "1|2" {
		t.Errorf("it holds %s, want 1|2", got)
	}
}
