//go:build verify

package verify

import (
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/testcluster/internal/launch"
)

// patientNodes keeps a busy machine from causing elections and from ending transactions. A release ignores the variables that it
// does not know.
var patientNodes = []string{"RSQLD_ELECTION_TIMEOUT=2s", "RSQLD_TRANSACTION_IDLE=1m", "RSQLD_TRANSACTION_TIME=2m"}

// node is a node whose cluster may have an archive.
type node struct {
	launch.Node
	archive *archive
}

// newNode returns the first node of a cluster, before its start.
func newNode(t *testing.T, rsqld string) *node {
	return &node{Node: launch.NewNode(t, rsqld, patientNodes...)}
}

// sibling returns another node of the same cluster, before its start.
func (n *node) sibling(t *testing.T, name string) *node { return &node{n.Sibling(t, name), n.archive} }

// in returns the node for the clients of a database.
func (n *node) in(database string) *node {
	selected := *n
	selected.Database = database
	return &selected
}

// start returns when the node is ready.
func (n *node) start(t *testing.T, flags ...string) *node {
	t.Helper()
	n.launch(t, flags...)
	n.AwaitSuccess(t, "health", "--ready")
	return n
}

// launch starts the process of the node.
func (n *node) launch(t *testing.T, flags ...string) {
	t.Helper()
	if n.archive != nil {
		flags = slices.Concat(flags, n.archive.after("--archive"))
	}
	n.Launch(t, flags...)
}

// join starts the node as a new member.
func (n *node) join(t *testing.T, member *node, tokenFile string, flags ...string) *node {
	t.Helper()
	return n.start(t, append(flags, "--join", member.Address, "--token", "@"+tokenFile)...)
}

// tryAs runs a client command with a token.
func (n *node) tryAs(token string, args ...string) (string, error) {
	return try(n.Beside("."), n.Program, slices.Concat(args, []string{"--addr", n.Address, "--token", token})...)
}

// expect checks the values that a query returns, in CSV without the header.
func (n *node) expect(t *testing.T, query, want string) {
	t.Helper()
	_, got, _ := strings.Cut(n.Run(t, "sql", "--format", "csv", "--level", "strong", "-c", query), "\n")
	if got = strings.TrimSpace(got); got != want {
		t.Errorf("%s returns %q in the database %q, want %q", query, got, n.Database, want)
	}
}

// refuses checks that a client command fails for a reason.
func (n *node) refuses(t *testing.T, reason string, args ...string) {
	t.Helper()
	_, err := n.Try(args...)
	checkRefusal(t, err, reason)
}

func checkRefusal(t *testing.T, err error, reason string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), reason) {
		t.Errorf("the error is %v, want one with %q", err, reason)
	}
}

// status returns a value of the dot command .status.
func (n *node) status(t *testing.T, key string) string {
	t.Helper()
	_, rest, found := strings.Cut(n.Run(t, "sql", "-c", ".status"), "\n"+key+",")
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
	token := filepath.Join(first.Data, "join-token")
	nodes := []*node{first, first.sibling(t, "n2").join(t, first, token), first.sibling(t, "n3").join(t, first, token)}
	for _, n := range nodes {
		n.AwaitVoters(t, len(nodes))
	}
	return nodes
}

func addresses(nodes []*node) string {
	var list []string
	for _, n := range nodes {
		list = append(list, n.Address)
	}
	return strings.Join(list, ",")
}

// dsn returns the data source name of the administrator, with the database of the first node.
func dsn(nodes ...*node) string {
	return "rsqld://" + addresses(nodes) + "/" + nodes[0].Database + "?busy_timeout=1m&cred=" + nodes[0].Credential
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

// try runs a program in a directory, and returns its standard output.
func try(dir, program string, args ...string) (string, error) {
	command := exec.Command(program, args...)
	command.Dir = dir
	return launch.Output(command)
}
