package process

import (
	"context"
	"os/exec"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/testcluster/internal/harness"
)

// subcommand executes a subcommand on the cluster of a node and returns its output and exit code.
func (p *Process) subcommand(args ...string) (printed string, code int) {
	p.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), harness.Patience)
	defer cancel()
	c := exec.CommandContext(ctx, Binary, append(args, "--addr", p.Address, "--cred", AdminOf(p))...)
	out, err := c.CombinedOutput()
	if err != nil && c.ProcessState == nil {
		p.t.Fatal(err)
	}
	return string(out), c.ProcessState.ExitCode()
}

// TestVerifyCommand proves that rsqld verify prints equal hashes of all nodes during writes, detects a changed value in
// the file of one node and exits with 1, and reports a node that does not answer.
func TestVerifyCommand(t *testing.T) {
	t.Parallel()
	nodes := Trio(t)
	leader := LeaderOf(t, nodes...)
	w := startWriters(t, 4, nodes...)
	w.awaitAcks(200)
	printed, code := nodes[1].subcommand("verify")
	if code != 0 || strings.Count(printed, "equal") != 3 {
		t.Errorf("exit %d:\n%s", code, printed)
	}
	w.awaitAcks(20)
	w.finish()

	other := Except(nodes, leader)[0]
	other.Stop()
	harness.Tamper(t, other.Data, "update written set writer = writer + 100 where k = (select min(k) from written)")
	other.Start()
	printed, code = leader.subcommand("verify")
	if code != 1 || strings.Count(printed, "equal") != 2 || strings.Count(printed, "differs") != 1 || !strings.Contains(printed, "hold different rows") {
		t.Errorf("with one changed value, exit %d:\n%s", code, printed)
	}
	other.Kill()
	printed, code = leader.subcommand("verify")
	if code != 1 || strings.Count(printed, "equal") != 2 || !strings.Contains(printed, "could not be compared") {
		t.Errorf("without one node, exit %d:\n%s", code, printed)
	}
}

// TestSetCommand proves that the settings of a cluster can be changed on any node and apply immediately to all, and
// that an invalid setting is refused with an error.
func TestSetCommand(t *testing.T) {
	nodes := Trio(t)
	ctx := harness.Timeout(t, 3*harness.Patience)
	nodes[0].Exec("create table p(id integer primary key)", "create table c(p references p(id))")
	if printed, code := nodes[1].subcommand("set", "sql.foreign_keys=off"); code != 0 || !strings.Contains(printed, "sql.foreign_keys") || !strings.Contains(printed, "off") {
		t.Errorf("exit %d: %s", code, printed)
	}
	for _, p := range nodes {
		p.Exec("insert into c values(99)")
	}
	if printed, code := nodes[2].subcommand("set", "sql.nothing=1"); code != 1 || !strings.Contains(printed, "sql.nothing") {
		t.Errorf("an unknown setting, exit %d: %s", code, printed)
	}
	if printed, code := nodes[2].subcommand("set", "sql.foreign_keys"); code != 1 || !strings.Contains(printed, "NAME=VALUE") {
		t.Errorf("without a value, exit %d: %s", code, printed)
	}
	equalContent(ctx, t, nodes)
}
