package nodes_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/transport/identity"
)

// only returns the value of a result with one row.
func only(t testing.TB, conn *driver.Conn, verb string, args ...string) string {
	t.Helper()
	rows, err := control(t, conn, verb, args...)
	if err != nil || len(rows) != 1 {
		t.Fatalf("%s %v: %v, %v", verb, args, rows, err)
	}
	return strings.Trim(rows[0], "[]")
}

// A user needs only a token. Changes of the user's role apply to open sessions, and a removed, disabled or expired user
// cannot do anything.
func TestUsers(t *testing.T) {
	dir := t.TempDir()
	n := openNode(t, dir)
	admin := open(t, n, dir)
	mustRun(t, admin, "create table t(a)")
	token := only(t, admin, "user", "add", "shop", "role=read")
	shop := openAs(t, n, driver.Config{Token: token})
	mustRun(t, shop, "select * from t")
	refused := func(what string, conn *driver.Conn, sql string) {
		t.Helper()
		if _, err := run(t, conn, driver.Request{SQL: sql}); !errors.Is(err, driver.ErrDenied) {
			t.Errorf("%s: %v", what, err)
		}
	}
	refused("a reader writes", shop, "insert into t values(1)")
	if _, err := control(t, shop, "user", "list"); !errors.Is(err, driver.ErrDenied) {
		t.Errorf("a reader lists users: %v", err)
	}
	change := func(args ...string) {
		t.Helper()
		mustControl(t, admin, "user", args...)
	}
	change("set", "shop", "role=write")
	mustRun(t, shop, "insert into t values(1)")
	reader := only(t, admin, "user", "token", "shop", "role=read", "label=reports")
	reports := openAs(t, n, driver.Config{Token: reader})
	refused("a token for reading writes", reports, "insert into t values(2)")
	change("set", "shop", "disabled=true")
	refused("a disabled user", shop, "select 1")
	change("set", "shop", "disabled=false")
	mustRun(t, shop, "insert into t values(3)")
	if got, err := control(t, admin, "user", "list"); err != nil || fmt.Sprint(got) != "[[admin admin enabled <nil> 0 <nil> <nil>] [shop write enabled <nil> 2 <nil> <nil>]]" {
		t.Errorf("users %v, %v", got, err)
	}
	change("revoke", "shop")
	if _, err := connect(t, n, driver.Config{Token: token}); !errors.Is(err, driver.ErrDenied) {
		t.Errorf("a revoked token: %v", err)
	}
	other := open(t, n, dir)
	mustRun(t, other, "begin immediate")
	change("remove", "shop") // does not wait for the transaction of another user
	if _, err := run(t, other, driver.Request{SQL: "insert into t values(4)"}); !errors.Is(err, driver.ErrBusy) || !strings.Contains(err.Error(), "a user has lost rights") {
		t.Errorf("a transaction after the removal of another user: %v", err)
	}
	mustRun(t, other, "rollback")
	for _, args := range [][]string{{"remove", "shop"}, {"add", "admin"}, {"add", "x", "role=king"}} {
		if _, err := control(t, admin, "user", args...); err == nil || strings.Contains(err.Error(), "panic") {
			t.Errorf("user %v succeeds", args)
		}
	}
	expect(t, admin, driver.Request{SQL: "select group_concat(a) from t"}, "[[1,3]]")
}

// Users who may only read cannot fill the log and the table of sessions with keys.
func TestReaderUsesKey(t *testing.T) {
	dir := t.TempDir()
	n := openNode(t, dir)
	admin := open(t, n, dir)
	reader := openAs(t, n, driver.Config{Token: only(t, admin, "user", "add", "reports", "role=read")})
	mustRun(t, admin, "create table t(a)")
	before := admin.Index()
	expectError(t, reader, driver.Request{SQL: "insert into missing values(1)", Key: "k"}, "no such table")
	mustRun(t, admin, "drop table t")
	if after := admin.Index(); after != before+1 {
		t.Errorf("the log has %d new entries, want that of the administrator", after-before)
	}
}

// The sessions of a user who loses a right end, even if they are executing a request.
func TestUserIsRemoved(t *testing.T) {
	dir := t.TempDir()
	n := openNode(t, dir)
	admin := open(t, n, dir)
	shop := openAs(t, n, driver.Config{Token: only(t, admin, "user", "add", "shop")})
	ended := make(chan error, 1)
	go func() {
		_, err := run(t, shop, driver.Request{SQL: "with recursive c(x) as (select 1 union all select x + 1 from c) select count(*) from c"})
		ended <- err
	}()
	eventually(t, "the read to run", func() error {
		if rows, err := control(t, admin, "sessions"); err != nil || !strings.Contains(fmt.Sprint(rows), "with recursive") {
			return fmt.Errorf("sessions %v, %v", rows, err)
		}
		return nil
	})
	mustControl(t, admin, "user", "remove", "shop")
	if err := <-ended; err == nil || strings.Contains(err.Error(), "sql.reader_timeout") {
		t.Errorf("the removed user's read ended with %v", err)
	}
}

// A credential can be a certificate, which can be revoked. KeyHolder gives access to anyone who can read the files of a
// voter.
func TestUserCertificates(t *testing.T) {
	dir := t.TempDir()
	n := openNode(t, dir)
	admin := open(t, n, dir)
	results, err := admin.Control(t.Context(), "user", "add", "ann", "credential=certificate")
	if err != nil {
		t.Fatal(err)
	}
	results.NextResult()
	results.Next()
	credential, err := identity.ParseCredential([]byte(results.Row()[0].(string)))
	if err := errors.Join(err, results.Close()); err != nil {
		t.Fatal(err)
	}
	ann := openAs(t, n, driver.Config{Cred: credential})
	mustRun(t, ann, "create table t(a)")
	other := openAs(t, n, driver.Config{Token: only(t, admin, "user", "add", "other", "role=admin")})
	for _, revoked := range []string{"ann", "admin"} {
		mustControl(t, other, "user", "revoke", revoked)
	}
	for _, config := range []driver.Config{{Cred: credential}, {Credential: filepath.Join(dir, "admin.pem")}} {
		if _, err := connect(t, n, config); !errors.Is(err, driver.ErrDenied) {
			t.Errorf("a revoked certificate: %v", err)
		}
	}
	if err := os.Remove(filepath.Join(dir, "admin.pem")); err != nil {
		t.Fatal(err)
	}
	holder, address, err := db.KeyHolder(dir)
	if err != nil || address != n.Address() {
		t.Fatalf("the address of the key holder's node is %s: %v", address, err)
	}
	again := openAs(t, n, driver.Config{Cred: holder})
	only(t, again, "user", "token", "admin")
	if _, _, err := db.KeyHolder(t.TempDir()); err == nil {
		t.Error("KeyHolder succeeds for an empty directory")
	}
}
