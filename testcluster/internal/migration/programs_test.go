//go:build verify

// Package migration tests the conversion of stores with the real programs of the first release and of the checkout.
package migration

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/testcluster/internal/launch"
	"github.com/rsqld/rsqld/testcluster/internal/release"
)

// world is a directory with stores, and the programs that use them.
type world struct {
	*testing.T
	dir, old, writer string
	// credential is the admin.pem that the old program wrote.
	credential string
	nodes      map[string]*launch.Node
}

func (w *world) must(err error) {
	w.Helper()
	if err != nil {
		w.Fatal(err)
	}
}

func newWorld(t *testing.T) *world {
	w := &world{T: t, dir: t.TempDir(), writer: filepath.Join(t.TempDir(), "writer"), nodes: map[string]*launch.Node{}}
	source, err := release.All[0].Source()
	w.must(err)
	w.old, err = release.All[0].Program()
	w.must(err)
	writer, err := filepath.Abs("testdata/writer.go")
	w.must(err)
	w.must(release.Build(source, writer, w.writer))
	return w
}

// current builds the program of the checkout.
func (w *world) current() string {
	root, err := release.Checkout()
	w.must(err)
	program := filepath.Join(w.TempDir(), "rsqld")
	w.must(release.Build(root, ".", program))
	return program
}

// patientOld builds the old program with an election timeout of 2 s, for which it has no flag. Otherwise a busy machine
// causes elections, which end the transactions of the writer.
func (w *world) patientOld() string {
	source, err := release.All[0].Source()
	w.must(err)
	original, dir := filepath.Join(source, "db", "config.go"), w.TempDir()
	text, err := os.ReadFile(original)
	w.must(err)
	before, after, found := strings.Cut(string(text), "DefaultElectionTimeout = 150 * time.Millisecond")
	if !found {
		w.Fatalf("%s has no election timeout", original)
	}
	changed, overlay, program := filepath.Join(dir, "config"), filepath.Join(dir, "overlay"), filepath.Join(dir, "rsqld")
	w.must(os.WriteFile(changed, []byte(before+"DefaultElectionTimeout = 2 * time.Second"+after), 0o600))
	replacements, err := json.Marshal(map[string]any{"Replace": map[string]string{original: changed}})
	w.must(err)
	w.must(os.WriteFile(overlay, replacements, 0o600))
	w.must(release.Build(source, ".", program, "-overlay="+overlay))
	return program
}

func (w *world) path(names ...string) string {
	return filepath.Join(append([]string{w.dir}, names...)...)
}

// copy replaces a directory by a copy of another one.
func (w *world) copy(from, to string) {
	w.must(os.RemoveAll(w.path(to)))
	w.run("cp", "-a", from, to)
}

// node returns the node of a directory, for use with a program.
func (w *world) node(program, name string) *launch.Node {
	n := w.nodes[name]
	if n == nil {
		n = &launch.Node{Data: w.path(name), Address: launch.Address(w.T), Variables: []string{"RSQLD_ELECTION_TIMEOUT=2s"}}
		w.nodes[name] = n
	}
	n.Program, n.Credential = program, w.credential
	return n
}

func (w *world) address(node string) string { return w.nodes[node].Address }

func (w *world) dsn(node string) string {
	return fmt.Sprintf("rsqld://%s/?busy_timeout=1m&cred=%s", w.address(node), w.credential)
}

func (w *world) run(program string, args ...string) string {
	w.Helper()
	out, err := release.Run(w.dir, program, args...)
	w.must(err)
	return out
}

// client runs a command at a node.
func (w *world) client(program, node string, args ...string) string {
	w.Helper()
	return w.node(program, node).Run(w.T, args...)
}

// up starts a node and waits until it is ready.
func (w *world) up(program, node string, flags ...string) *launch.Node {
	w.Helper()
	n := w.node(program, node)
	n.Start(w.T, flags...)
	return n
}

// killUnderLoad kills the nodes after a number of acknowledged writes, and returns the id of the last one.
func (w *world) killUnderLoad(node string, writes int, nodes ...*launch.Node) (acknowledged int) {
	output, input := io.Pipe()
	c := exec.Command(w.writer, "load", w.dsn(node))
	c.Stdout = input
	load := launch.Spawn(w.T, c)
	defer output.Close()
	go func() { input.CloseWithError(load.Wait()) }()
	for lines := bufio.NewScanner(output); lines.Scan(); {
		if acknowledged++; acknowledged == writes {
			for _, n := range nodes {
				n.Kill()
			}
			_ = load.Signal(os.Kill) // it may have ended with its nodes
		}
	}
	if acknowledged < writes {
		w.Fatalf("the load has ended after %d writes", acknowledged)
	}
	return acknowledged
}
