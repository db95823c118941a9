//go:build verify

package verify

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// patientNodes keeps a busy machine from causing elections and from ending transactions. A release ignores the variables that it
// does not know.
var patientNodes = []string{"RSQLD_ELECTION_TIMEOUT=2s", "RSQLD_TRANSACTION_IDLE=1m", "RSQLD_TRANSACTION_TIME=2m"}

// node is a data directory with an address. It is started and used with the program in rsqld.
type node struct {
	*process
	rsqld, dir, address, credential string
	// database is the one that clients select, or empty for default.
	database string
	// archive is that of the cluster, or nil.
	archive *archive
}

// newNode returns the first node of a cluster, before its start.
func newNode(t *testing.T, rsqld string) *node {
	dir := filepath.Join(t.TempDir(), "n1")
	return &node{rsqld: rsqld, dir: dir, address: freeAddress(t), credential: filepath.Join(dir, "admin.pem")}
}

// sibling returns another node of the same cluster, before its start.
func (n *node) sibling(t *testing.T, name string) *node {
	return &node{
		rsqld: n.rsqld, dir: n.beside(name), address: freeAddress(t), credential: n.credential, archive: n.archive,
	}
}

// in returns the node for the clients of a database.
func (n *node) in(database string) *node {
	selected := *n
	selected.database = database
	return &selected
}

// beside returns a path beside the data directory.
func (n *node) beside(name string) string { return filepath.Join(filepath.Dir(n.dir), name) }

// start returns when the node is ready.
func (n *node) start(t *testing.T, flags ...string) *node {
	t.Helper()
	n.launch(t, flags...)
	n.awaitSuccess(t, "health", "--ready")
	return n
}

// launch starts the process of the node.
func (n *node) launch(t *testing.T, flags ...string) {
	t.Helper()
	flags = append([]string{"--data", n.dir, "--listen", n.address}, flags...)
	if n.archive != nil {
		flags = append(flags, n.archive.after("--archive")...)
	}
	n.process = spawn(t, n.beside("."), patientNodes, n.rsqld, flags...)
}

// join starts the node as a new member.
func (n *node) join(t *testing.T, member *node, tokenFile string, flags ...string) *node {
	t.Helper()
	return n.start(t, append(flags, "--join", member.address, "--token", "@"+tokenFile)...)
}

// try runs a client command as the administrator.
func (n *node) try(args ...string) (string, error) {
	flags := []string{"--addr", n.address, "--cred", n.credential}
	if n.database != "" {
		flags = append(flags, "--database", n.database)
	}
	return try(n.beside("."), n.rsqld, slices.Concat(args, flags)...)
}

// tryAs runs a client command with a token.
func (n *node) tryAs(token string, args ...string) (string, error) {
	return try(n.beside("."), n.rsqld, slices.Concat(args, []string{"--addr", n.address, "--token", token})...)
}

func (n *node) run(t *testing.T, args ...string) string {
	t.Helper()
	out, err := n.try(args...)
	check(t, err)
	return out
}

// expect checks the values that a query returns, in CSV without the header.
func (n *node) expect(t *testing.T, query, want string) {
	t.Helper()
	_, got, _ := strings.Cut(n.run(t, "sql", "--format", "csv", "--level", "strong", "-c", query), "\n")
	if got = strings.TrimSpace(got); got != want {
		t.Errorf("%s returns %q in the database %q, want %q", query, got, n.database, want)
	}
}

// refuses checks that a client command fails for a reason.
func (n *node) refuses(t *testing.T, reason string, args ...string) {
	t.Helper()
	_, err := n.try(args...)
	checkRefusal(t, err, reason)
}

func checkRefusal(t *testing.T, err error, reason string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), reason) {
		t.Errorf("the error is %v, want one with %q", err, reason)
	}
}

// awaitSuccess runs a command that needs a state which the cluster reaches by itself.
func (n *node) awaitSuccess(t *testing.T, args ...string) {
	t.Helper()
	await(t, fmt.Sprint(args), func() error {
		n.mustRun(t)
		_, err := n.try(args...)
		return err
	})
}

// status returns a value of the dot command .status.
func (n *node) status(t *testing.T, key string) string {
	t.Helper()
	_, rest, found := strings.Cut(n.run(t, "sql", "-c", ".status"), "\n"+key+",")
	if !found {
		t.Fatalf(".status has no key %s", key)
	}
	value, _, _ := strings.Cut(rest, "\n")
	return value
}

// startCluster starts a new node and two others, and returns them when all are voters.
func startCluster(t *testing.T, first *node) []*node {
	t.Helper()
	first.start(t)
	token := filepath.Join(first.dir, "join-token")
	nodes := []*node{first, first.sibling(t, "n2").join(t, first, token), first.sibling(t, "n3").join(t, first, token)}
	for _, n := range nodes {
		await(t, "three voters", func() error {
			list, err := n.try("nodes")
			if err == nil && strings.Count(list, ",leader,")+strings.Count(list, ",follower,") != len(nodes) {
				err = fmt.Errorf("the members are\n%s", list)
			}
			return err
		})
	}
	return nodes
}

func addresses(nodes []*node) string {
	var list []string
	for _, n := range nodes {
		list = append(list, n.address)
	}
	return strings.Join(list, ",")
}

// dsn returns the data source name of the administrator, with the database of the first node.
func dsn(nodes ...*node) string {
	return "rsqld://" + addresses(nodes) + "/" + nodes[0].database + "?busy_timeout=1m&cred=" + nodes[0].credential
}

// userDSN returns the data source name of the user of a token. It names no database.
func userDSN(token string, nodes ...*node) string {
	return "rsqld://" + strings.TrimSpace(token) + "@" + addresses(nodes) + "/?busy_timeout=1m"
}

// concurrent is the end of a data source name whose transactions are concurrent.
const concurrent = "&txlock=concurrent"

// use runs the command in ./user.
func (p programs) use(t *testing.T, args ...string) string {
	t.Helper()
	out, err := try(scratch, p.user, args...)
	check(t, err)
	return out
}
