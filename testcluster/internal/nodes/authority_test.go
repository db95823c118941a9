package nodes_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/transport/identity"
)

// requestA and requestB identify two rotations.
var requestA, requestB = strings.Repeat("0a", 16), strings.Repeat("0b", 16)

// tryAs opens a session with config and executes a query.
func tryAs(t testing.TB, n *db.Node, config driver.Config) error {
	t.Helper()
	conn, err := connect(t, n, config)
	if err != nil {
		return err
	}
	defer conn.Close()
	_, err = run(t, conn, driver.Request{SQL: "select 1"})
	return err
}

func readCredential(t testing.TB, path string) *identity.Credential {
	t.Helper()
	credential, err := identity.LoadCredential(path)
	if err != nil {
		t.Fatal(err)
	}
	return credential
}

// During a rotation, credentials of both authorities are valid, and the list of users shows whose credentials depend on
// the old one. After the rotation, all credentials that the old key has signed are refused.
func TestRotation(t *testing.T) {
	dir := t.TempDir()
	n := openNode(t, dir)
	tls := filepath.Join(dir, "tls")
	oldAdmin := readCredential(t, filepath.Join(dir, "admin.pem"))
	admin := openAs(t, n, driver.Config{Cred: oldAdmin})
	oldToken := only(t, admin, "user", "add", "shop")
	oldID, err := identity.Load(tls)
	if err != nil {
		t.Fatal(err)
	}
	oldAuthority, err := oldID.LoadAuthority(tls)
	if err != nil {
		t.Fatal(err)
	}
	forged := func() *identity.Credential {
		t.Helper()
		credential, err := oldAuthority.NewCredential("eve", identity.RoleAdmin)
		if err != nil {
			t.Fatal(err)
		}
		return credential
	}
	eve := openAs(t, n, driver.Config{Cred: forged()})

	ready := fmt.Sprintf("[[1 %s ready]]", n.Name())
	does := func(conn *driver.Conn, args ...string) {
		t.Helper()
		if rows, err := control(t, conn, "rotate", args...); err != nil || fmt.Sprint(rows) != ready {
			t.Fatalf("rotate %v: %v, %v", args, rows, err)
		}
	}
	marks := func(want string) {
		t.Helper()
		rows, err := control(t, admin, "user", "list")
		if got := fmt.Sprint(rows); err != nil || got != want {
			t.Errorf("users %v, %v; want %s", got, err, want)
		}
	}
	for _, args := range [][]string{{"begin"}, {"begin", "0a"}, {"finish", "now"}, {"end"}} {
		refuses(t, admin, "the arguments of rotate are begin and 32 hexadecimal digits", "rotate", args...)
	}
	does(admin, "begin", requestA)
	does(admin, "begin", requestA)
	refuses(t, admin, "another replacement of the cluster's authority is not finished", "rotate", "begin", requestB)
	marks("[[admin admin enabled <nil> 0 certificate <nil>] [shop write enabled <nil> 1 token <nil>]]")
	refuses(t, admin, "admin: certificate; shop: token; replace each", "rotate", "finish")

	newToken := only(t, admin, "user", "token", "shop")
	holder, _, err := db.KeyHolder(dir)
	if err != nil {
		t.Fatal(err)
	}
	for what, config := range map[string]driver.Config{
		"the old administrator": {Cred: oldAdmin}, "the renewed one": {Credential: filepath.Join(dir, "admin.pem")}, "an old token": {Token: oldToken},
		"a new token": {Token: newToken}, "the holder of the key": {Cred: holder}, "the holder of the old key": {Cred: forged()},
	} {
		if err := tryAs(t, n, config); err != nil {
			t.Errorf("during the rotation %s: %v", what, err)
		}
	}
	joinToken, err := os.ReadFile(filepath.Join(dir, "join-token"))
	if err != nil {
		t.Fatal(err)
	}
	joiner := openWith(t, db.Config{Data: t.TempDir(), Join: []string{n.Address()}, Token: string(joinToken), Learner: true})
	if joiner.Cluster() != n.Cluster() {
		t.Error("the node joined a different cluster")
	}
	eventually(t, "the connection with the new node", func() error {
		if rows, err := control(t, admin, "nodes"); err != nil || strings.Contains(fmt.Sprint(rows), "unreachable") {
			return fmt.Errorf("the nodes are %v, %v", rows, err)
		}
		return nil
	})

	marks("[[admin admin enabled <nil> 0 certificate <nil>] [shop write enabled <nil> 2 <nil> <nil>]]")
	renewed := openAs(t, n, driver.Config{Credential: filepath.Join(dir, "admin.pem")})
	if rows, err := control(t, renewed, "rotate", "finish", "force"); err != nil || len(rows) != 2 || strings.Count(fmt.Sprint(rows), "ready") != 2 {
		t.Fatalf("rotate finish force: %v, %v", rows, err)
	}
	if _, err := control(t, renewed, "rotate", "finish"); err != nil {
		t.Errorf("finishing again: %v", err)
	}
	if _, err := run(t, eve, driver.Request{SQL: "select 1"}); err == nil {
		t.Error("a session with a certificate of the old key still works")
	}
	if holder, _, err = db.KeyHolder(dir); err != nil {
		t.Fatal(err)
	}
	for what, config := range map[string]driver.Config{
		"the renewed administrator": {Credential: filepath.Join(dir, "admin.pem")}, "a new token": {Token: newToken}, "the holder of the key": {Cred: holder},
	} {
		if err := tryAs(t, n, config); err != nil {
			t.Errorf("after the rotation %s: %v", what, err)
		}
	}
	for what, config := range map[string]driver.Config{
		"the old administrator": {Cred: oldAdmin}, "an old token": {Token: oldToken}, "the holder of the old key": {Cred: forged()},
	} {
		if err := tryAs(t, n, config); err == nil {
			t.Errorf("after the rotation %s can log in", what)
		}
	}
	if keys, err := identity.LoadKeys(tls); err != nil || keys.Len() != 1 || keys.Authority(oldID.Authorities) != nil {
		t.Errorf("the old key still exists: %d keys, %v", keys.Len(), err)
	}
}
