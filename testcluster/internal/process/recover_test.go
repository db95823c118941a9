package process

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/testcluster/internal/harness"
)

// TestDrillRecovery proves that a cluster can be recovered from one of three nodes with all acknowledged writes, after
// the founder and another node were lost, and can then grow to three nodes again. If a lost node returns with its old
// disk, it exits with the remedy and does not affect the cluster.
func TestDrillRecovery(t *testing.T) {
	long(t)
	t.Parallel()
	nodes := Trio(t)
	w := startDrillWriters(t, 4, configFor(nodes...))
	w.awaitAcks(100)
	w.finish()
	Settle(t, nodes...)
	for _, p := range nodes {
		p.Kill()
	}
	survivor, back := nodes[2], nodes[1]
	harness.Must(t, os.RemoveAll(nodes[0].Data))
	out, code := Run(t, "", "recover", "--look", survivor.Data, back.Data)
	if code != 0 || !strings.Contains(out, "2 of 3 voters are known, a majority") || !strings.Contains(out, "most advanced: ") {
		t.Fatalf("recover --look exits with %d and prints\n%s", code, out)
	}
	out, code = Run(t, "", "recover", "--yes", survivor.Data)
	credential := filepath.Join(survivor.Data, "admin.pem")
	for _, says := range []string{"1 of 3 voters are known, no majority", "recovered: node", "in epoch 1-", credential + " is a new administrator's credential"} {
		if code != 0 || !strings.Contains(out, says) {
			t.Fatalf("recover exits with %d and prints\n%s\nwant %q", code, out, says)
		}
	}
	founders.Delete(survivor) // its own directory contains the credential
	survivor.Start()
	w.check(survivor)

	back.Launch()
	back.awaitExit(3)
	const says = "was left behind when the cluster was recovered without it"
	if log := back.Logs.String(); !strings.Contains(log, says) || !strings.Contains(log, "an empty data directory") {
		t.Errorf("the node that was left behind logs\n%s", log)
	}
	before := TermOf(t, survivor)
	nodes = []*Process{survivor}
	for _, name := range []string{"n4", "n5"} {
		fresh := New(t, name, "--join", survivor.Address, "--token", mintToken(t, survivor))
		founders.Store(fresh, survivor)
		nodes = append(nodes, fresh.Start())
	}
	AwaitVoters(t, 3, nodes...)
	nodes[1].Exec("create table after_recovery(x)", "insert into after_recovery values(1)")
	Settle(t, nodes...)
	w.check(nodes...)
	if after := TermOf(t, survivor); after != before {
		t.Errorf("the term changed from %d to %d after the old node returned", before, after)
	}

	// As its log recommends, the old node can join again with an empty directory.
	back.Kill()
	harness.Must(t, os.RemoveAll(back.Data))
	founders.Store(back, survivor)
	back.args = []string{"--join", survivor.Address, "--token", mintToken(t, survivor)}
	nodes = append(nodes, back.Start())
	AwaitVoters(t, 4, nodes...)
	verified(t, nodes...)
	report("recovery rows=%d lost=0 voters=%d", w.acked.total(), len(nodes))
}

// mintToken creates a join token with the program.
func mintToken(t *testing.T, p *Process) string {
	t.Helper()
	out, code := Run(t, "", "token", "--addr", p.Address, "--cred", AdminOf(p))
	if code != 0 {
		t.Fatalf("token exits with %d: %s", code, out)
	}
	return strings.TrimSpace(out)
}
