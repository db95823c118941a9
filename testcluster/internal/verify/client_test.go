//go:build verify

package verify

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// TestDriver proves that a program works with a new cluster, with the driver of its release and after it was built again.
func TestDriver(t *testing.T) {
	forReleases(t, withClients, func(t *testing.T, old, current programs) {
		for name, p := range map[string]programs{"released": old, "rebuilt": current} {
			t.Run(name, func(t *testing.T) { p.use(t, "client", dsn(startCluster(t, current.rsqld)...)) })
		}
	})
}

// TestKeys proves that the driver knows the keys that data source names of a release can have.
func TestKeys(t *testing.T) {
	forReleases(t, withClients, func(t *testing.T, old, current programs) {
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
	forReleases(t, withClients, func(t *testing.T, old, current programs) {
		n := newNode(t, current.rsqld).start(t)
		n.rsqld = old.rsqld
		n.run(t, "sql", "-c", "CREATE TABLE t(a); INSERT INTO t VALUES (7)")
		for _, command := range []string{"nodes", "verify", "sessions", "top", "time", "token", "set sql.max_rows=1000", "user add reader", "user list",
			"backup copy", "restore copy --yes", "dump"} {
			n.run(t, strings.Fields(command)...)
		}
		if got := n.run(t, "sql", "-c", "SELECT a FROM t"); got != "a\n7\n" {
			t.Errorf("the table contains %q", got)
		}
	})
}

// TestEnvironment proves that a service starts with variables instead of flags.
func TestEnvironment(t *testing.T) {
	current, err := checkout()
	check(t, err)
	first := newNode(t, current.rsqld).start(t)
	second := first.sibling(t, "n2")
	second.process = spawn(t, first.dir, []string{"RSQLD_DATA=" + second.dir, "RSQLD_NAME=service", "RSQLD_JOIN=" + first.address,
		"RSQLD_JOIN_TOKEN=@" + filepath.Join(first.dir, "join-token"), "RSQLD_LEARNER=true"}, current.rsqld, "--listen", second.address)
	second.awaitSuccess(t, "health", "--ready")
	list, err := execute(scratch, []string{"RSQLD_CRED=" + first.credential}, current.rsqld, "nodes", "--addr", first.address)
	if err != nil || !strings.Contains(list, ",service,") || !strings.Contains(list, "learner") {
		t.Errorf("the members are %s (%v)", list, err)
	}
}
