package nodes_test

import (
	"errors"
	"path/filepath"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/driver"
)

// The audit log identifies the user of each action, and contains no values, SQL text or secrets.
func TestAudit(t *testing.T) {
	dir, logged := t.TempDir(), new(lines)
	n := openWith(t, db.Config{Data: dir, Logger: logged.logger()})
	admin := open(t, n, dir)
	token := only(t, admin, "user", "add", "shop", "label=hidden-label")
	shop := openAs(t, n, driver.Config{Token: token})
	mustRun(t, shop, "create table t(a default 'hidden-default')")
	mustRun(t, shop, "insert into t values('create view'); /* hidden-comment */ CREATE\n-- c\nINDEX hidden_index on t(a)")
	mustRun(t, shop, "insert into t values('hidden-value')")
	if err := shop.BeginTransaction(t.Context(), driver.TxOptions{}); err != nil {
		t.Fatal(err)
	}
	mustRun(t, shop, "alter table t add column b default 'hidden-column'")
	if err := shop.Commit(t.Context()); err != nil {
		t.Fatal(err)
	}
	join := only(t, admin, "token")
	for _, args := range [][]string{{"set", "sql.max_rows=4242424"}, {"user", "remove", "shop"}, {"backup"}} {
		mustControl(t, admin, args[0], args[1:]...)
	}
	if _, err := connect(t, n, driver.Config{Token: token}); err == nil {
		t.Error("a removed user can log in")
	}
	for _, want := range []string{
		`audit=login user=admin credential=certificate address=local`, `audit=login user=shop credential="token `,
		`audit=user user=admin`, `subject="add shop"`, `subject="remove shop"`, `audit=set user=admin`, `subject=sql.max_rows`, `audit=token user=admin`,
		`audit=schema user=shop`, `subject="create table"`, `subject="create index"`, `subject="alter table"`, `audit=backup user=admin`, `level=WARN msg=refused audit=login`,
	} {
		eventually(t, want, func() error {
			if logged.count(want) == 0 {
				return errors.New("no such line")
			}
			return nil
		})
	}
	for _, secret := range append(strings.Split(token, "_")[3:4], strings.Split(join, "-")[2], "hidden", "4242424") {
		if logged.count(secret) > 0 {
			t.Errorf("the log contains %q", secret)
		}
	}
}

// Changes of members, the time, the authority and the whole content are logged with the user and without the content.
func TestAuditCluster(t *testing.T) {
	dir, logged := t.TempDir(), new(lines)
	n := openWith(t, db.Config{Data: dir, Logger: logged.logger()})
	admin := open(t, n, dir)
	openWith(t, db.Config{Data: t.TempDir(), Name: "spare", Learner: true, Join: []string{n.Address()}, Token: "@" + filepath.Join(dir, "join-token")})
	file := prepare(t, sqliteFile(t, "create table hidden_table(x)", "insert into hidden_table values('hidden-value')"))
	file.upload(t, admin)
	for _, args := range [][]string{
		{"promote", "spare"}, {"demote", "spare"}, {"remove", "spare"}, {"settime"}, {"dump"}, {"rotate", "begin", strings.Repeat("ab", 16)}, append([]string{"restore"}, file.args...),
	} {
		eventually(t, args[0], func() error { // a learner has to catch up before it is promoted
			_, err := control(t, admin, args[0], args[1:]...)
			return err
		})
		if want := "audit=" + args[0] + " user=admin credential=certificate"; logged.count(want) != 1 {
			t.Errorf("%d lines with %q", logged.count(want), want)
		}
	}
	if logged.count("subject=spare") != 3 || logged.count("hidden") != 0 {
		t.Error("the log does not name the member or contains data")
	}
}
