package nodes_test

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/transport/identity"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// export runs a backup or a dump. It returns the rows that report the progress, and the content.
func export(t testing.TB, conn *driver.Conn, verb string, args ...string) (stages [][]any, content []byte, err error) {
	t.Helper()
	results, err := conn.Control(t.Context(), verb, args...)
	if err != nil {
		return nil, nil, err
	}
	defer results.Close()
	results.NextResult()
	for results.Next() {
		stages = append(stages, append([]any(nil), results.Row()...))
	}
	results.NextResult()
	for results.Next() {
		content = append(content, results.Row()[0].([]byte)...)
	}
	return stages, content, results.Err()
}

// queryFile returns the first column of a query on a database file.
func queryFile(t testing.TB, content []byte, sql string) []string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "copy.sqlite")
	if err := os.WriteFile(path, content, 0o600); err != nil {
		t.Fatal(err)
	}
	return queryPath(t, path, sql)
}

// queryPath returns the first column of a query on a plain SQLite file.
func queryPath(t testing.TB, path, sql string) (answers []string) {
	t.Helper()
	conn, err := sqlite.Open(path, sqlite.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	stmt, err := conn.Internal(sql)
	if err != nil {
		t.Fatal(err)
	}
	defer stmt.Release()
	for {
		more, err := stmt.Step()
		if err != nil {
			t.Fatal(err)
		}
		if !more {
			return answers
		}
		answers = append(answers, stmt.ColumnText(0))
	}
}

// A backup has the state of the index in its last progress row. It contains all earlier writes and no internal tables,
// and it requires the role admin.
func TestBackup(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "n1")
	n := openNode(t, dir)
	conn := open(t, n, dir)
	mustRun(t, conn, "create table t(x); insert into t values(zeroblob(600000)), (2); delete from t where x = 2")
	stages, content, err := export(t, conn, "backup")
	if err != nil || len(stages) == 0 {
		t.Fatal(stages, err)
	}
	last := stages[len(stages)-1]
	if want := []any{"ready", int64(n.Status().Raft.Applied), int64(len(content)), nil}; fmt.Sprint(last) != fmt.Sprint(want) {
		t.Errorf("the last stage is %v, want %v", last, want)
	}
	for sql, want := range map[string]string{
		"pragma integrity_check":                       "ok",
		"select group_concat(name) from sqlite_schema": "t",
		"select count(*) || max(length(x)) from t":     "1600000",
	} {
		if got := queryFile(t, content, sql); fmt.Sprint(got) != "["+want+"]" {
			t.Errorf("%s: %v, want %s", sql, got, want)
		}
	}
	if _, _, err := export(t, conn, "backup", "strong"); err == nil || !strings.Contains(err.Error(), `"local" or empty`) {
		t.Errorf("at another level: %v", err)
	}
	if _, _, err := export(t, openRole(t, n, dir, identity.RoleWrite), "backup"); !isDenied(err) {
		t.Errorf("with role write: %v", err)
	}
}

// A client that does not receive its backup blocks no other work of the node except the next backup, which is refused
// with an error. After the client disconnects, the next backup succeeds and no file remains.
func TestBackupStalled(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "n1")
	n := openNode(t, dir)
	conn := open(t, n, dir)
	mustRun(t, conn, "create table t(x)")
	for range 4 { // more than the flow control windows of a stream
		mustRun(t, conn, "insert into t values(randomblob(4000000))")
	}
	slow := greeted(t, n, dir)
	slow.send(&sqlpb.ClientFrame{Frame: &sqlpb.ClientFrame_Control{Control: &sqlpb.Control{Id: 1, Verb: "backup"}}})
	for slow.next().GetDone() == nil { // the progress
	}
	var refused *driver.Error
	if _, _, err := export(t, conn, "backup"); !errors.As(err, &refused) || refused.Class != driver.ClassBusy {
		t.Errorf("a second backup at the same time: %v", err)
	}
	mustRun(t, conn, "insert into t values(1)")
	slow.Close()
	eventually(t, "the next backup", func() error {
		_, content, err := export(t, conn, "backup")
		if err == nil && !bytes.HasPrefix(content, []byte("SQLite format 3\x00")) {
			t.Errorf("it begins with %.20q", content)
		}
		return err
	})
	eventually(t, "the files to be gone", func() error {
		left, err := filepath.Glob(filepath.Join(dir, "snapshots", "*"))
		if len(left) > 0 {
			return fmt.Errorf("left: %v", left)
		}
		return err
	})
}

// TestBackupBesideDump proves that a user who stops receiving a dump does not prevent a backup, with either check.
func TestBackupBesideDump(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "n1")
	n := openNode(t, dir)
	admin := open(t, n, dir)
	mustRun(t, admin, "create table t(x)")
	for range 3 { // the text is larger than the flow control windows of a stream
		mustRun(t, admin, "insert into t values(randomblob(4000000))")
	}
	token := driver.Config{Token: only(t, admin, "user", "add", "reader", "role=read")}
	slow, err := openAs(t, n, token).Control(t.Context(), "dump")
	if err != nil || !slow.NextResult() || !slow.Next() {
		t.Fatal(err)
	}
	defer slow.Close()
	if _, _, err := export(t, openAs(t, n, token), "dump"); !errors.Is(err, driver.ErrBusy) {
		t.Errorf("a second dump at the same time: %v", err)
	}
	for _, args := range [][]string{nil, {"", "quick"}} {
		if _, content, err := export(t, admin, "backup", args...); err != nil || queryFile(t, content, "select count(*) from t")[0] != "3" {
			t.Errorf("%q: %v", args, err)
		}
	}
	if _, _, err := export(t, admin, "backup", "", "none"); !errors.Is(err, driver.ErrProtocol) {
		t.Errorf("an unknown check: %v", err)
	}
}
