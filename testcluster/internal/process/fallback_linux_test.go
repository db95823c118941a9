package process

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/testcluster/internal/harness"
)

// awaitListed waits until a node has saved the addresses of others, and returns its list.
func (p *Process) awaitListed(others ...*Process) (list string) {
	p.t.Helper()
	p.eventually("to list the members", func(context.Context) error {
		content, err := os.ReadFile(filepath.Join(p.Data, "members.json"))
		list = string(content)
		for _, other := range others {
			if !strings.Contains(list, other.Address) {
				return errors.Join(err, errors.New("it lacks "+other.Name))
			}
		}
		return nil
	})
	return list
}

// expectRun runs the program with the data directory of a node, and compares its exit code and parts of its output.
func (p *Process) expectRun(line string, want int, parts ...string) {
	p.t.Helper()
	out, code := Run(p.t, "", append(strings.Fields(line), "--data", p.Data)...)
	for _, part := range parts {
		if code != want || !strings.Contains(out, part) {
			p.t.Errorf("%s exits with %d, want %d and %q:\n%s", line, code, want, part, out)
		}
	}
}

// TestLocalNodeDown kills each node in turn, and runs new commands with its data directory.
func TestLocalNodeDown(t *testing.T) {
	t.Parallel()
	const note = "note: the local node does not answer"
	nodes := Trio(t)
	for _, p := range nodes[:sized(1, len(nodes))] {
		others := Except(nodes, p)
		p.awaitListed(others...)
		p.Kill()
		LeaderOf(t, others...)
		p.expectRun("nodes", 0, note, others[0].Address)
		p.expectRun("status", 2, note, "The cluster is degraded")
		p.expectRun("user add of"+p.Name, 0, note, "rsqld_")
		for _, line := range []string{"health", "status --may-stop n2", "sql -c .nodes", "backup copy", "dump"} {
			p.expectRun(line, 2, "cannot reach", "--addr "+others[0].Address)
		}
		p.expectRun("nodes --addr "+p.Address, 2, "cannot reach")

		s := startInTerminal(t, t.TempDir(), nil, "sql", "--data", p.Data, "--level", "local")
		s.Await("--level local", "cannot reach")
		s = startInTerminal(t, t.TempDir(), nil, "sql", "--data", p.Data)
		s.Await("the note", note)
		s.Await("the start", atPrompt)
		if shown := submit(s, "create table "+p.Name+"(x); select 6000 + 7;"); !strings.Contains(shown, "6007") {
			t.Errorf("the shell shows\n%s", shown)
		}
		p.Start()
	}
}

// TestWrongMemberList proves that a list with the address of another cluster harms nothing. The command ends when it
// has seen the certificate, which is before it sends a credential.
func TestWrongMemberList(t *testing.T) {
	t.Parallel()
	n1, stranger := New(t, "n1").Start(), New(t, "stranger").Start()
	n2 := New(t, "n2", "--learner").Joins(n1, n1).Start()
	list := strings.Replace(n1.awaitListed(n2), n2.Address, stranger.Address, 1)
	harness.Must(t, os.WriteFile(filepath.Join(n1.Data, "members.json"), []byte(list), 0o600))
	n1.expectRun("nodes", 0, n2.Address)
	n1.Kill()
	n1.expectRun("nodes", 2, "no other member answers", "not trusted", "--addr")
	n1.Start()
	n1.awaitListed(n2)
}
