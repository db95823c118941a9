package process

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/rsqld/rsqld/testcluster/internal/harness"
	"github.com/rsqld/rsqld/testcluster/internal/launch"
)

// TestDrillGrowAndShrink proves that no write is lost or repeated while a cluster under load grows from 1 voter to 3
// (and 5) and shrinks to 1. The removed nodes include the leader and the founder.
func TestDrillGrowAndShrink(t *testing.T) {
	long(t)
	t.Parallel()
	sizes, writers := []int{3, 1}, 4
	if soaking {
		sizes, writers = []int{3, 5, 3, 1}, 16
	}
	founder := New(t, "n1").Start()
	nodes := []*Process{founder}
	begun, next := time.Now(), 2
	l := openLedger(t, writers, drillDatabases(t, founder.Config()), nodes...)
	for _, size := range sizes {
		for len(nodes) < size {
			fresh := New(t, fmt.Sprint("n", next)).Joins(founder, nodes[len(nodes)-1]).Start()
			nodes, next = append(nodes, fresh), next+1
			AwaitVoters(t, len(nodes), nodes...)
			l.use(nodes)
			l.await(50)
		}
		for len(nodes) > size {
			leaving := LeaderOf(t, nodes...)
			if len(nodes)%2 == 0 && leaving != nodes[0] { // alternates between the leader and the oldest node
				leaving = nodes[0]
			}
			id := leaving.id()
			nodes = Except(nodes, leaving)
			l.use(nodes)
			nodes[0].eventuallyControl("remove", fmt.Sprint(id))
			leaving.awaitExit(exitRemoved)
			AwaitVoters(t, len(nodes), nodes...)
			l.await(50)
		}
	}
	l.close(nodes)
	report("grow_and_shrink voters=1,%s writers=%d seconds=%.1f %v",
		strings.Trim(strings.ReplaceAll(fmt.Sprint(sizes), " ", ","), "[]"), writers, time.Since(begun).Seconds(), l)
}

// exitRemoved is the exit code of a node that was removed from its cluster.
const exitRemoved = 3

// awaitExit waits until a process has exited with a code.
func (p *Process) awaitExit(code int) {
	p.t.Helper()
	select {
	case <-p.run.Ended():
	case <-time.After(harness.Patience):
		p.t.Fatalf("%s still runs", p.Name)
	}
	if got := p.run.State().ExitCode(); got != code {
		p.t.Errorf("%s exits with %d instead of %d", p.Name, got, code)
	}
}

// TestDrillReplaceInOneStep proves that a learner replaces the leader as a voter in one step under load. The number of
// voters remains three, and no write is lost or repeated.
func TestDrillReplaceInOneStep(t *testing.T) {
	long(t)
	t.Parallel()
	nodes := Trio(t)
	l := openLedger(t, 4, drillDatabases(t, nodes[0].Config()), nodes...)
	fresh := New(t, "n4", "--learner").Joins(nodes[0], nodes[0]).Start()
	old := LeaderOf(t, nodes...)
	remaining := append(Except(nodes, old), fresh)
	l.use(remaining)
	l.await(50)
	out, code := Run(t, "", "replace", old.Name, fresh.Name, "--addr", fresh.Address, "--cred", AdminOf(fresh))
	if code != 0 {
		t.Fatalf("replace exits with %d: %s", code, out)
	}
	old.awaitExit(exitRemoved)
	AwaitVoters(t, 3, remaining...)
	l.await(50)
	out, code = Run(t, "", "replace", remaining[0].Name, fresh.Name, "--addr", fresh.Address, "--cred", AdminOf(fresh))
	if code != 1 || !strings.Contains(out, "is a voter already") {
		t.Errorf("replace by a voter exits with %d: %s", code, out)
	}
	l.close(remaining)
}

// TestDrillAddressesChange proves that the cluster continues after all its nodes were restarted with new addresses and
// only one of these in --join.
func TestDrillAddressesChange(t *testing.T) {
	long(t)
	t.Parallel()
	nodes := Trio(t)
	w := startDrillWriters(t, 4, configFor(nodes...))
	w.awaitAcks(100)
	w.finish()
	var before []string
	for _, p := range nodes {
		p.Kill()
		before = append(before, p.Address)
	}
	begun := time.Now()
	for i, p := range nodes {
		p.Address = launch.Address(t)
		for slices.Contains(before, p.Address) {
			p.Address = launch.Address(t)
		}
		p.args = nil
		if i > 0 {
			p.args = []string{"--join", nodes[0].Address}
		}
		p.Launch()
	}
	for _, p := range nodes {
		p.Await()
		p.eventually("to know all new addresses", func(ctx context.Context) error {
			rows, err := harness.ControlAt(ctx, p.Config(), "nodes")
			for i, other := range nodes {
				if text := fmt.Sprint(rows); !strings.Contains(text, other.Address) || strings.Contains(text, before[i]) {
					return fmt.Errorf("the nodes are %s", text)
				}
			}
			return err
		})
	}
	Settle(t, nodes...)
	w.check(nodes...)
	took := time.Since(begun)
	verified(t, nodes...)
	report("addresses_change nodes=%d seconds=%.1f rows=%d lost=0", len(nodes), took.Seconds(), w.acked.total())
}
