package nodes_test

import (
	"errors"
	"fmt"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/transport/identity"
)

// openIn opens a session of the first administrator in a database.
func openIn(t testing.TB, n *db.Node, dir, database string) *driver.Conn {
	t.Helper()
	return openAs(t, n, driver.Config{Credential: filepath.Join(dir, "admin.pem"), Database: database})
}

// Databases are created, limited, listed and dropped with their users. Wrong arguments name the cause, and the audit log has
// the changes.
func TestDatabaseVerbs(t *testing.T) {
	t.Parallel()
	dir, log := t.TempDir(), new(lines)
	n := openWith(t, db.Config{Data: dir, Logger: log.logger()})
	root := open(t, n, dir)
	id := strings.Fields(only(t, root, "database", "create", "shop", "max_bytes=2000000"))[1]
	token := only(t, root, "user", "add", "ann", "database=shop")
	ann := openAs(t, n, driver.Config{Token: token})
	mustRun(t, ann, "create table t(a); insert into t values(zeroblob(300000))")
	row := strings.Fields(only(t, ann, "databases"))
	if bytes, err := strconv.Atoi(row[2]); err != nil || bytes < 300000 || bytes > 300000+3*4096 {
		t.Errorf("a database with 300000 bytes of values has the size %s", row[2])
	}
	if row[0] != "shop" || row[1] != id || row[3] != "2000000" || row[4] != "1" {
		t.Errorf("the row of database %s is %v", id, row)
	}
	for line, says := range map[string]string{
		"database create shop":            "already exists",
		"database create default":         "already exists",
		"database create ../a":            `"../a"`,
		"database limit shop 5":           "the minimum is",
		"database drop shpo":              "shop",
		"database drop shop id=1":         "was not dropped",
		"user add bob database=shpo":      "shop",
		"user set ann database=default":   "cannot be changed",
		"user token ann database=default": "cannot be changed",
	} {
		words := strings.Fields(line)
		refuses(t, root, says, words[0], words[1:]...)
	}
	mustControl(t, root, "set", "databases.max=1", "databases.max_bytes=4882.8125KiB")
	refuses(t, root, "databases.max", "database", "create", "second")
	if got := only(t, root, "database", "limit", "shop", "0"); got != "shop 5000000" {
		t.Errorf("the limit after its removal: %s", got)
	}
	status := fmt.Sprint(mustControl(t, openIn(t, n, dir, "shop"), "status"))
	metrics := fmt.Sprint(n.Metrics())
	for _, want := range []string{"[database shop]", "[db_max_bytes 5000000]", "[databases 2]", "[shop] 5e+06"} {
		if !strings.Contains(status+metrics, want) {
			t.Errorf("%s is missing in the status %s and the metrics", want, status)
		}
	}
	mustControl(t, ann, "dump")
	if got := only(t, root, "database", "drop", "shop", "id="+id); got != "shop "+id+" 1" {
		t.Errorf("the result of a drop: %s", got)
	}
	if got := fmt.Sprint(mustControl(t, root, "databases"), mustControl(t, root, "user", "list"), mustControl(t, root, "statements")); strings.Contains(got, "shop") {
		t.Errorf("after the drop: %s", got)
	}
	for _, want := range []string{`subject="create shop max_bytes=2000000"`, `subject="add ann database=shop"`, `subject="create table" database=shop`,
		`subject="limit shop 0"`, `subject="drop shop id=` + id} {
		if log.count(want) != 1 {
			t.Errorf("the audit log has %d lines with %s", log.count(want), want)
		}
	}
}

// A bound administrator cannot repair the cluster's users, so the last unbound one stays.
func TestLastAdministrator(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	n := openNode(t, dir)
	root := open(t, n, dir)
	mustControl(t, root, "user", "add", "bound", "role=admin", "database=default")
	token := only(t, root, "user", "add", "second", "role=admin")
	mustControl(t, root, "user", "set", "second", "disabled=true")
	for _, args := range [][]string{{"remove", "admin"}, {"set", "admin", "role=write"}, {"set", "admin", "disabled=true"}} {
		refuses(t, root, "admin is the last administrator", "user", args...)
	}
	mustControl(t, root, "user", "set", "second", "disabled=false")
	mustControl(t, openAs(t, n, driver.Config{Token: token}), "user", "remove", "admin")
	mustControl(t, openRole(t, n, dir, identity.RoleAdmin), "user", "remove", "second") // with the key of the authority
}

// A backup and a restore concern only the session's database.
func TestCopiesOfOneDatabase(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	n := openNode(t, dir)
	root := open(t, n, dir)
	mustControl(t, root, "database", "create", "shop")
	shop := openIn(t, n, dir, "shop")
	mustRun(t, root, "create table kept(a)")
	mustRun(t, shop, "create table replaced(a)")
	file := prepare(t, sqliteFile(t, "create table restored(a)"))
	file.upload(t, shop)
	if _, err := control(t, root, "restore", file.args...); err == nil {
		t.Error("the upload of another database was restored")
	}
	mustControl(t, shop, "restore", file.args...)
	for conn, want := range map[*driver.Conn]string{root: "[kept]", shop: "[restored]"} {
		_, content, err := export(t, conn, "backup")
		if err != nil {
			t.Fatal(err)
		}
		if got := fmt.Sprint(queryFile(t, content, "select name from sqlite_schema")); got != want {
			t.Errorf("the backup has the tables %s, want %s", got, want)
		}
	}
}

// The feed of a database has only its changes, from any index of the cluster. It ends at a drop, and its positions are not valid in
// a new database with the same name.
func TestChangesOfOneDatabase(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	n := openNode(t, dir)
	root := open(t, n, dir)
	mustControl(t, root, "database", "create", "shop")
	shop := openIn(t, n, dir, "shop")
	write := func(conn *driver.Conn, sql string) uint64 { return indexOf(t, conn, driver.Request{SQL: sql}) }
	write(shop, "create table t(a)")
	mustControl(t, root, "set", "changes.keep=1h")
	first := func(from uint64) (driver.Change, error) {
		for change, err := range openIn(t, n, dir, "shop").Changes(t.Context(), from) {
			return change, err
		}
		return driver.Change{}, errors.New("the feed is empty")
	}
	if _, err := first(0); err != nil {
		t.Errorf("a database without a write since the feed was turned on: %v", err)
	}
	write(root, "create table t(a)")
	write(shop, "insert into t values('early')")
	between := write(root, "insert into t values('other')")
	own := write(shop, "insert into t values('own')")
	newest := write(root, "insert into t values('other')")
	if change, err := first(newest + 1); err != nil || change.Index != newest {
		t.Errorf("after the last entry of the database: %+v, %v", change, err)
	}
	if change, err := first(0); err != nil || change.Index != own {
		t.Errorf("without an index: %+v, %v", change, err)
	}
	if _, err := first(newest + 100); !errors.Is(err, driver.ErrGone) {
		t.Errorf("after the last entry of the cluster: %v", err)
	}

	var got []string
	var ended error
	connector := newConnector(t, n, driver.Config{Credential: filepath.Join(dir, "admin.pem"), Database: "shop"})
	for change, err := range connector.Changes(t.Context(), between) {
		if ended = err; err != nil || change.Operation == driver.OperationPosition {
			continue
		}
		if got = append(got, fmt.Sprint(change.After)); len(got) == 1 {
			write(root, "insert into t values('other')")
			own = write(shop, "insert into t values('live')")
		} else if len(got) == 2 {
			mustControl(t, root, "database", "drop", "shop")
			mustControl(t, root, "database", "create", "shop")
			write(openIn(t, n, dir, "shop"), "create table t(a)")
		} else {
			break
		}
	}
	if fmt.Sprint(got) != "[[2 own] [3 live]]" || !errors.Is(ended, driver.ErrNoDatabase) {
		t.Errorf("the feed has %v and ends with %v", got, ended)
	}
	_, err := first(own + 1)
	gone, ok := errors.AsType[*driver.Error](err)
	if !ok || !errors.Is(err, driver.ErrGone) || !strings.Contains(err.Error(), "dropped database") {
		t.Fatalf("a position of the dropped database: %v", err)
	}
	if _, err := first(gone.Index() + 1); err != nil {
		t.Errorf("from the creation on: %v", err)
	}
}
