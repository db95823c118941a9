package process

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/testcluster/internal/harness"
	"github.com/rsqld/rsqld/testcluster/internal/launch"
	"github.com/rsqld/rsqld/testcluster/machine"
)

// secretNodes returns processes that are started like those of a package: each has the same list of addresses and the same
// join secret.
func secretNodes(t *testing.T, names ...string) (nodes []*Process, secret string) {
	t.Helper()
	secret = "@" + filepath.Join(t.TempDir(), "join-secret")
	harness.Must(t, os.WriteFile(secret[1:], []byte("0f3a9c1be4772d580f3a9c1be4772d58\n"), 0o600))
	var list []string
	for _, name := range names {
		nodes = append(nodes, New(t, name))
		list = append(list, nodes[len(nodes)-1].Address)
	}
	for _, p := range nodes {
		p.args = []string{"--join", strings.Join(list, ","), "--join-secret", secret}
	}
	return nodes, secret
}

// initialize runs rsqld init with args until its output contains says.
func initialize(t *testing.T, args []string, says string) {
	t.Helper()
	harness.Eventually(t, "init", func(context.Context) error {
		if out, _ := Run(t, "", args...); !strings.Contains(out, says) {
			return errors.New(out)
		}
		return nil
	})
}

// printed returns the arguments of the command that a node prints after a label, without a redirection of its output.
func (p *Process) printed(label string) (args []string) {
	p.t.Helper()
	command := regexp.MustCompile(regexp.QuoteMeta(label) + ` *rsqld ([^">\n]+)`)
	p.eventually("to print a command after "+label, func(context.Context) error {
		match := command.FindStringSubmatch(p.Logs.String())
		if match == nil {
			return errors.New(p.Logs.String())
		}
		args = strings.Fields(match[1])
		return nil
	})
	return args
}

// TestInitOnce proves that nodes with a join secret form one cluster after rsqld init, also if the node that created the
// cluster restarts without its disk: it joins as a new node, and init creates no second cluster.
func TestInitOnce(t *testing.T) {
	t.Parallel()
	nodes, secret := secretNodes(t, "db1", "db2", "db3")
	founder := nodes[0]
	credentials := &Process{Data: t.TempDir()} // outlives the disk of the founder
	for _, p := range nodes {
		founders.Store(p, credentials)
		t.Cleanup(func() { founders.Delete(p) })
	}
	founder.Launch()
	atFounder, atOther := founder.printed(`command="`), []string{"init", nodes[2].Address, "--join-secret", secret}
	initialize(t, atFounder, "all nodes of --join must run")
	nodes[1].Launch()
	nodes[2].Launch()
	initialize(t, atFounder, "created cluster ")
	copyPart(t, founder.Data, credentials.Data, "admin.pem")
	AwaitVoters(t, 3, nodes...)
	initialize(t, atOther, "exists already")
	nodes[1].Exec("create table t(x)", "insert into t values(1)")

	for _, p := range nodes {
		p.Kill()
	}
	harness.Must(t, os.RemoveAll(founder.Data))
	founder.Launch() // without its disk and without the others
	initialize(t, atFounder, "all nodes of --join must run")
	nodes[2].Launch()
	initialize(t, atFounder, "exists already")
	nodes[1].Launch()
	founder.Await()
	if id := founder.id(); id != 4 {
		t.Errorf("the founder has joined as node %d", id)
	}
	founder.EventuallyValue(int64(1), "select count(*) from t")
	out, code := Run(t, "", "remove", "db1-old", "--addr", nodes[1].Address, "--cred", AdminOf(founder))
	if code != 0 {
		t.Errorf("removing the lost node exits with %d: %s", code, out)
	}
	AwaitVoters(t, 3, nodes...)
}

// TestNames proves that nodes are named after their data directories and numbered from 1, and that a chosen name which
// another member has is refused.
func TestNames(t *testing.T) {
	t.Parallel()
	nodes := Trio(t)
	taken := New(t, "other", "--name", "n2").Joins(nodes[0], nodes[1])
	taken.Launch()
	taken.awaitExit(1)
	if log := taken.Logs.String(); !strings.Contains(log, "another member has this name") {
		t.Errorf("the node prints\n%s", log)
	}
	fourth := New(t, "n2").Joins(nodes[0], nodes[0]).Start()
	var names []string
	fourth.eventually("to list the members", func(ctx context.Context) error {
		rows, err := harness.ControlAt(ctx, fourth.Config(), "nodes")
		names = nil
		for _, row := range rows {
			names = append(names, fmt.Sprint(row[0], row[1]))
		}
		return err
	})
	if got := strings.Join(names, " "); got != "1n1 2n2 3n3 4n2-2" {
		t.Errorf("the members are %s", got)
	}
}

// TestPrintedCommands proves that the commands that a node prints work, and that all output is JSON with --log-format json, also
// that of a removed node.
func TestPrintedCommands(t *testing.T) {
	machine.NeedsUnix(t, "signals, and paths that need no quotes")
	t.Parallel()
	n1 := New(t, "n1").Start()
	n2 := New(t, "n2")
	n2.args = n1.printed("add a node:")[4:] // without the directory and the port, which may be in use
	founders.Store(n2, n1)
	t.Cleanup(func() { founders.Delete(n2) })
	n2.Start()
	AwaitVoters(t, 2, n1, n2)
	for _, label := range []string{"get access:", "open a shell:", "add a user:", "get a token:"} {
		args := n2.printed(label)
		if out, code := Run(t, "select 1;", args...); code != 0 {
			t.Errorf("%q exits with %d: %s", args, code, out)
		}
		if label == "get access:" {
			n2.Stop()
			n2.Start() // it has a credential now
		}
	}
	n2.Stop()
	n2.Logs, n2.args = new(launch.Log), []string{"--log-format", "json"}
	n2.Start()
	n1.control("remove", "n2")
	n2.awaitExit(exitRemoved)
	for line := range bytes.Lines([]byte(n2.Logs.String())) {
		if !json.Valid(line) {
			t.Errorf("%q is not JSON", line)
		}
	}
}
