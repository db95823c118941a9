//go:build verify

// Package migration tests the conversion of stores with the real programs of the first release and of the checkout.
package migration

import (
	"bufio"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/rsqld/rsqld/testcluster/internal/release"
)

// patience limits each wait. It is much longer than any of them takes.
const patience = 2 * time.Minute

// world is a directory with stores, and the programs that use them.
type world struct {
	*testing.T
	dir, old, writer string
	// credential is the admin.pem that the old program wrote.
	credential string
	addresses  map[string]string
}

func (w *world) must(err error) {
	w.Helper()
	if err != nil {
		w.Fatal(err)
	}
}

func newWorld(t *testing.T) *world {
	w := &world{T: t, dir: t.TempDir(), writer: filepath.Join(t.TempDir(), "writer"), addresses: map[string]string{}}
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

// address returns the address of a node, which is free when it is first used.
func (w *world) address(node string) string {
	if w.addresses[node] == "" {
		address, err := release.FreeAddress()
		w.must(err)
		w.addresses[node] = address
	}
	return w.addresses[node]
}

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
	return w.run(program, append(args, "--addr", w.address(node), "--cred", w.credential)...)
}

func (w *world) eventually(what string, holds func() bool) {
	w.Helper()
	for limit := time.Now().Add(patience); !holds(); time.Sleep(20 * time.Millisecond) {
		if time.Now().After(limit) {
			w.Fatalf("%s: not within %v", what, patience)
		}
	}
}

type process struct{ *exec.Cmd }

// spawn starts a process, which ends with the test.
func (w *world) spawn(c *exec.Cmd) process {
	c.Dir, c.Stderr = w.dir, w.Output()
	c.Env = append(c.Environ(), "RSQLD_ELECTION_TIMEOUT=2s")
	w.must(c.Start())
	p := process{c}
	w.Cleanup(func() { p.end(syscall.SIGKILL) })
	return p
}

// end signals a process and waits for it. Errors mean that it has already ended, or report the signal.
func (p process) end(signal syscall.Signal) {
	_ = p.Process.Signal(signal)
	_ = p.Wait()
}

// start starts the node of a directory without waiting for it.
func (w *world) start(program, node string, flags ...string) process {
	return w.spawn(exec.Command(program, append([]string{"--data", node, "--listen", w.address(node), "--log-level", "warn"}, flags...)...))
}

// up starts a node and waits until it is ready.
func (w *world) up(program, node string, flags ...string) process {
	w.Helper()
	p := w.start(program, node, flags...)
	w.awaitSuccess(program, node, "health", "--ready")
	return p
}

// awaitSuccess runs a command that needs a state which the cluster reaches by itself.
func (w *world) awaitSuccess(program, node string, args ...string) {
	w.Helper()
	args = append(args, "--addr", w.address(node), "--cred", w.credential)
	w.eventually(fmt.Sprint(node, args), func() bool {
		_, err := release.Run(w.dir, program, args...)
		return err == nil
	})
}

// voters waits until the cluster of a node has three voters.
func (w *world) voters(program, node string) {
	w.eventually("three voters", func() bool { return strings.Count(w.client(program, node, "nodes"), "follower") == 2 })
}

// killUnderLoad kills the nodes after a number of acknowledged writes, and returns the id of the last one.
func (w *world) killUnderLoad(node string, writes int, nodes ...process) (acknowledged int) {
	c := exec.Command(w.writer, "load", w.dsn(node))
	out, err := c.StdoutPipe()
	w.must(err)
	load := w.spawn(c)
	for lines := bufio.NewScanner(out); lines.Scan(); {
		if acknowledged++; acknowledged == writes {
			for _, p := range nodes {
				p.end(syscall.SIGKILL)
			}
			w.must(load.Process.Kill())
		}
	}
	if acknowledged < writes {
		w.Fatalf("the load has ended after %d writes", acknowledged)
	}
	return acknowledged
}
