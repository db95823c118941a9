//go:build verify

package verify

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/testcluster/internal/launch"
)

// TestDriver proves that a program works with a new cluster, with the driver of its release and after it was built again.
func TestDriver(t *testing.T) {
	forPrevious(t, func(t *testing.T, old, current programs) {
		for name, p := range map[string]programs{"released": old, "rebuilt": current} {
			t.Run(name, func(t *testing.T) {
				nodes := startCluster(t, newNode(t, current.rsqld))
				p.use(t, "client", dsn(nodes...))
				p.useDatabases(t, nodes[1])
			})
		}
	})
}

// useDatabases checks that the path of a data source name and a bound user select a database. The program has already
// filled default.
func (p programs) useDatabases(t *testing.T, n *node) {
	n.Run(t, "database", "create", shop)
	n.Run(t, "database", "create", "blog", "--max-size", "1MB")
	p.use(t, "client", dsn(n.in(shop))+concurrent)
	author := userDSN(n.Run(t, "user", "add", "author", "--database", "blog"), n)
	p.use(t, "schema", author)
	p.use(t, "fill", author, "author")
	for database, round := range map[string]string{"": "client", shop: "client", "blog": "author"} {
		n.in(database).expect(t, "SELECT DISTINCT k FROM pairs", round)
	}
	refused := func(class, dsn, statement string) {
		t.Helper()
		if got := strings.TrimSpace(p.use(t, "class", dsn, statement)); got != class {
			t.Errorf("%s fails with the class %s, want %s", statement, got, class)
		}
	}
	refused("too_large", author, "INSERT INTO vals(v) VALUES (zeroblob(2000000))")
	refused("denied", strings.Replace(author, "/?", "/"+shop+"?", 1), "SELECT 'bound'")
	n.Run(t, "database", "drop", shop, "--yes")
	refused("no_database", dsn(n.in(shop)), "SELECT 'dropped'")
}

// TestKeys proves that the driver knows the keys that data source names of a release can have.
func TestKeys(t *testing.T) {
	forPrevious(t, func(t *testing.T, old, current programs) {
		keys := func(p programs) []string {
			refusal := p.use(t, "keys", "rsqld://127.0.0.1/?level=local")
			_, list, found := strings.Cut(strings.TrimSpace(refusal), "The keys are ")
			if !found {
				t.Fatalf("the error lists no keys: %s", refusal)
			}
			return strings.Split(list, ", ")
		}
		known := keys(current)
		for _, key := range keys(old) {
			if !slices.Contains(known, key) {
				t.Errorf("the key %s is not one of %v", key, known)
			}
		}
	})
}

// TestShell proves that scripts can use the rsqld of a release as the client of a new node.
func TestShell(t *testing.T) {
	forPrevious(t, func(t *testing.T, old, current programs) {
		n := newNode(t, current.rsqld).start(t)
		n.Program = old.rsqld
		n.Run(t, "sql", "-c", "CREATE TABLE t(a); INSERT INTO t VALUES (7)")
		for _, command := range []string{"nodes", "verify", "sessions", "top", "time", "token", "set sql.max_rows=1000", "user add reader", "user list",
			"backup copy", "restore copy --yes", "dump"} {
			n.Run(t, strings.Fields(command)...)
		}
		if got := n.Run(t, "sql", "-c", "SELECT a FROM t"); got != "a\n7\n" {
			t.Errorf("the table contains %q", got)
		}
		n.administerDatabases(t)
		n.administerAll(t)
	})
}

// administerDatabases uses the commands for named databases. The table t of default contains 7, and
// default has one user.
func (n *node) administerDatabases(t *testing.T) {
	n.Run(t, "database", "create", shop, "--max-size", "2MB")
	n.Run(t, "database", "create", "blog")
	n.Run(t, "database", "limit", "blog", "3MB")
	token := strings.TrimSpace(n.Run(t, "user", "add", "clerk", "--database", shop))
	n.checkDatabaseList(t, "blog,3145728,0,", "default,,1,", "shop,2097152,1,")
	_, err := n.tryAs(token, "sql", "-c", "CREATE TABLE t(a); INSERT INTO t VALUES (8)")
	check(t, err)
	n.in(shop).Run(t, "backup", "shop.sqlite")
	n.in("blog").Run(t, "restore", "shop.sqlite", "--yes")
	n.in(shop).Run(t, "top")
	if dump := n.in("blog").Run(t, "dump"); !strings.Contains(dump, "VALUES(1,8)") {
		t.Errorf("the dump of the restored database is\n%s", dump)
	}
	n.expect(t, ".use blog\nSELECT a FROM t", "8")
	n.expect(t, "SELECT a FROM t", "7")
	n.Run(t, "database", "drop", shop, "--yes")
	n.checkDatabaseList(t, "blog,3145728,0,", "default,,1,")
}

// administerAll uses the commands for the whole cluster. The table t contains 7 in default, and 8 in blog.
func (n *node) administerAll(t *testing.T) {
	n.Run(t, "database", "create", "trial", "--from", "blog")
	n.Run(t, "sql", "--all-databases", "-c", "UPDATE t SET a = a + 10")
	n.Run(t, "backup", "--all", backupOfAll)
	n.Run(t, "sql", "--all-databases", "-c", "DELETE FROM t")
	n.Run(t, "restore", "--all", backupOfAll, "--yes")
	for database, want := range map[string]string{"": "17", "blog": "18", "trial": "18"} {
		n.in(database).expect(t, "SELECT a FROM t", want)
	}
	// The exit code depends on the machine, because a nearly full disk is a warning.
	if screen, err := n.Try("status"); !strings.Contains(screen, n.Address) || !strings.Contains(screen, "leader") {
		t.Errorf("the status is\n%s(%v)", screen, err)
	}
}

// TestEnvironment proves that a service starts with variables instead of flags.
func TestEnvironment(t *testing.T) {
	current, err := checkout()
	check(t, err)
	first := newNode(t, current.rsqld).start(t)
	second := first.sibling(t, "n2")
	variables := append([]string{"RSQLD_DATA=" + second.Data, "RSQLD_NAME=service", "RSQLD_JOIN=" + first.Address,
		"RSQLD_JOIN_TOKEN=@" + filepath.Join(first.Data, "join-token"), "RSQLD_LEARNER=true"}, patientNodes...)
	command := exec.Command(current.rsqld, "--listen", second.Address)
	command.Dir, command.Env = first.Data, append(os.Environ(), variables...)
	second.Process = launch.Spawn(t, command)
	second.AwaitSuccess(t, "health", "--ready")
	list, err := execute(scratch, []string{"RSQLD_CRED=" + first.Credential}, current.rsqld, "nodes", "--addr", first.Address)
	if err != nil || !strings.Contains(list, ",service,") || !strings.Contains(list, "learner") {
		t.Errorf("the members are %s (%v)", list, err)
	}
}
