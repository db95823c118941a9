package nodes_test

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/restore"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/transport/identity"
	"github.com/rsqld/rsqld/transport/wire"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// sqliteFile creates a database without rsqld.
func sqliteFile(t testing.TB, statements ...string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "foreign.db")
	conn, err := sqlite.Open(path, sqlite.Options{Create: true})
	if err != nil {
		t.Fatal(err)
	}
	for _, sql := range statements {
		if err := conn.Exec(sql); err != nil {
			t.Fatalf("%s: %v", sql, err)
		}
	}
	if err := conn.Close(); err != nil {
		t.Fatal(err)
	}
	return path
}

// prepared is a file that can be uploaded.
type prepared struct {
	content []byte
	args    []string // SHA-256 and size
}

func prepare(t testing.TB, source string) prepared {
	t.Helper()
	r, err := restore.Options{}.Prepare(t.Context(), source, filepath.Join(t.TempDir(), "prepared"))
	if err != nil {
		t.Fatal(err)
	}
	content, err := os.ReadFile(r.Path)
	if err != nil {
		t.Fatal(err)
	}
	return named(content)
}

func named(content []byte) prepared {
	return prepared{content, []string{fmt.Sprintf("%x", sha256.Sum256(content)), fmt.Sprint(len(content))}}
}

// piece uploads the bytes of p from one offset to another, and returns the number of bytes that the cluster has.
func (p prepared) piece(t testing.TB, conn *driver.Conn, from, to int) (string, error) {
	t.Helper()
	rows, err := control(t, conn, "upload", append(p.args, fmt.Sprint(from), string(p.content[from:to]))...)
	return fmt.Sprint(rows), err
}

func (p prepared) upload(t testing.TB, conn *driver.Conn) {
	t.Helper()
	for from := 0; from < len(p.content); from += restore.MaxPiece {
		to := min(from+restore.MaxPiece, len(p.content))
		if have, err := p.piece(t, conn, from, to); err != nil || have != fmt.Sprintf("[[%d]]", to) {
			t.Fatal(have, err)
		}
	}
}

// databases returns the database files in the directory of a node, including an uploaded file.
func databases(t testing.TB, dir string) []string {
	t.Helper()
	found, err := filepath.Glob(filepath.Join(dir, "db", "*", "main.sqlite"))
	if err != nil {
		t.Fatal(err)
	}
	return found
}

// An uploaded file replaces the previous content. The settings, the members and the last writes of sessions remain. A
// client can send a piece twice, and continue an upload in a new session.
func TestRestore(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "n1")
	n := openNode(t, dir)
	conn := open(t, n, dir)
	mustRun(t, conn, "create table gone(x); insert into gone values(1)")
	mustControl(t, conn, "set", "sql.max_rows=777")
	mustControl(t, conn, "token", "rotate")
	p := prepare(t, sqliteFile(t, "create table t(x)", "insert into t(rowid, x) values(7, zeroblob(2500000))", "pragma user_version=5"))
	half := restore.MaxPiece
	for step, want := range []string{fmt.Sprintf("[[%d]]", half), fmt.Sprintf("[[%d]]", half)} {
		if have, err := p.piece(t, conn, 0, half); err != nil || have != want {
			t.Errorf("piece %d: %s, %v; want %s", step, have, err, want)
		}
	}
	if have, err := control(t, conn, "upload", p.args...); err != nil || fmt.Sprint(have) != fmt.Sprintf("[[%d]]", half) {
		t.Errorf("continuing the upload returns %v, %v", have, err)
	}
	refuses(t, conn, "not all of it", "restore", p.args...)
	for from := half; from < len(p.content); from += half {
		if _, err := p.piece(t, conn, from, min(from+half, len(p.content))); err != nil {
			t.Fatal(err)
		}
	}
	mustControl(t, conn, "restore", p.args...)
	expect(t, conn, driver.Request{SQL: "select t.rowid, length(x), (select count(*) from sqlite_schema where name = 'gone'), user_version from t, pragma_user_version"}, "[[7 2500000 0 5]]")
	if got := n.Status().Settings["sql.max_rows"]; got != "777" {
		t.Errorf("the setting is %q", got)
	}
	if tokens, err := control(t, conn, "token", "list"); err != nil || len(tokens) != 1 || !strings.Contains(tokens[0], "admin") {
		t.Errorf("after a rotation and a restore the join tokens are %v, %v", tokens, err)
	}
	mustRun(t, conn, "insert into t(x) values('next')")
	expect(t, conn, driver.Request{SQL: "select max(rowid) from t"}, "[[8]]")
	if left := databases(t, dir); len(left) != 1 {
		t.Errorf("the remaining databases are %v", left)
	}
	refuses(t, conn, "is not here", "restore", p.args...)
	p.upload(t, conn)
	mustControl(t, conn, "restore", p.args...)
	expect(t, conn, driver.Request{SQL: "select max(rowid) from t"}, "[[7]]")
}

// A file that PrepareRestore did not create, or whose hash is wrong, is removed and changes nothing. A restore requires
// the role admin and cannot run inside a transaction.
func TestRestoreRefused(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "n1")
	n := openNode(t, dir)
	conn := open(t, n, dir)
	mustRun(t, conn, "create table kept(x); insert into kept values(1)")
	raw, err := os.ReadFile(sqliteFile(t, "create table _rsqld_tokens(x)"))
	if err != nil {
		t.Fatal(err)
	}
	wrong := prepare(t, sqliteFile(t, "create table t(x)"))
	wrong.args[0] = strings.Repeat("00", sha256.Size)
	for want, p := range map[string]prepared{
		"no SQLite database":        named([]byte("id,name\n1,x, and so on for longer than a header\n")),
		"auto_vacuum is 0":          named(raw),
		"damaged during the upload": wrong,
	} {
		p.upload(t, conn)
		if _, err := control(t, conn, "restore", p.args...); err == nil || !strings.Contains(err.Error(), want) || !strings.Contains(err.Error(), "nothing was changed") {
			t.Errorf("want %q: %v", want, err)
		}
		if left := databases(t, dir); len(left) != 1 {
			t.Errorf("%s: the remaining databases are %v", want, left)
		}
	}
	p := prepare(t, sqliteFile(t, "create table t(x)"))
	for want, args := range map[string][]string{
		"is not a SHA-256 hash": {"restore", "abc", "1"},
		"is not a size":         {"restore", p.args[0], "-1"},
		"not here":              {"restore", p.args[0], p.args[1]},
		"is not an offset":      {"upload", p.args[0], p.args[1], "x", ""},
		"not 1048577":           {"upload", p.args[0], p.args[1], "0", strings.Repeat("\xff", 1<<20+1)},
		"not 0":                 {"upload", p.args[0], p.args[1], "0", ""},
		"must be valid UTF-8":   {"restore", "\xff", "1"},
		"or neither":            {"upload", p.args[0], p.args[1], "0"},
		"reserved for members":  {"restore", p.args[0], p.args[1], "enter"},
		"exceeds the size":      {"upload", p.args[0], "3", "0", string(p.content)},
	} {
		refuses(t, conn, want, args[0], args[1:]...)
	}
	writer := openRole(t, n, dir, identity.RoleWrite)
	for _, verb := range []string{"upload", "restore"} {
		if _, err := control(t, writer, verb, p.args...); !isDenied(err) {
			t.Errorf("%s with role write: %v", verb, err)
		}
	}
	expect(t, conn, driver.Request{SQL: "select * from kept"}, "[[1]]")
}

// A restore cannot run inside a transaction, and waits for the open transactions of others.
func TestRestoreAndTransactions(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "n1")
	n := openNode(t, dir)
	conn := open(t, n, dir)
	p := prepare(t, sqliteFile(t, "create table t(x)"))
	p.upload(t, conn)
	r := greeted(t, n, dir)
	r.begin(&sqlpb.Begin{}).well(t, isOpen)
	r.in("create table mine(x)").well(t, isOpen)
	r.id++
	r.send(&sqlpb.ClientFrame{Frame: &sqlpb.ClientFrame_Control{Control: wire.NewControl(r.id, "restore", p.args...)}})
	if a := r.answer(); a.err == nil || !strings.Contains(a.err.Message, "inside a transaction") {
		t.Fatalf("inside a transaction: %v", a.err)
	}
	restored := make(chan error, 1)
	go func() {
		_, err := control(t, conn, "restore", p.args...)
		restored <- err
	}()
	r.in("insert into mine values(1)").well(t, isOpen)
	r.commit(1).well(t, isNone)
	if err := <-restored; err != nil {
		t.Fatal(err)
	}
	expect(t, conn, driver.Request{SQL: "select group_concat(name) from sqlite_schema where name in ('t', 'mine')"}, "[[t]]")
}
