package testcluster_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

// TestDrillGrowAndShrink proves that no write is lost or repeated while a cluster under load grows from 1 voter to 3
// (and 5) and shrinks to 1. The removed nodes include the leader and the founder.
func TestDrillGrowAndShrink(t *testing.T) {
	t.Parallel()
	sizes, writers := []int{3, 1}, 4
	if soaking {
		sizes, writers = []int{3, 5, 3, 1}, 16
	}
	founder := newProcess(t, "n1").start()
	nodes := []*process{founder}
	begun, next := time.Now(), 2
	l := openLedger(t, writers, nodes...)
	for _, size := range sizes {
		for len(nodes) < size {
			fresh := newProcess(t, fmt.Sprint("n", next)).joins(founder, nodes[len(nodes)-1]).start()
			nodes, next = append(nodes, fresh), next+1
			awaitVoters(t, len(nodes), nodes...)
			l.use(nodes)
			l.await(50)
		}
		for len(nodes) > size {
			leaving := leaderOf(t, nodes...)
			if len(nodes)%2 == 0 && leaving != nodes[0] { // alternates between the leader and the oldest node
				leaving = nodes[0]
			}
			id := leaving.id()
			nodes = except(nodes, leaving)
			l.use(nodes)
			nodes[0].eventuallyControl("remove", fmt.Sprint(id))
			leaving.awaitExit(exitRemoved)
			awaitVoters(t, len(nodes), nodes...)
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
func (p *process) awaitExit(code int) {
	p.t.Helper()
	select {
	case <-p.exited:
	case <-time.After(patience):
		p.t.Fatalf("%s still runs", p.name)
	}
	if got := p.command.ProcessState.ExitCode(); got != code {
		p.t.Errorf("%s exits with %d instead of %d", p.name, got, code)
	}
}

// TestDrillReplaceInOneStep proves that a learner replaces the leader as a voter in one step under load. The number of
// voters remains three, and no write is lost or repeated.
func TestDrillReplaceInOneStep(t *testing.T) {
	t.Parallel()
	nodes := trio(t)
	l := openLedger(t, 4, nodes...)
	fresh := newProcess(t, "n4", "--learner").joins(nodes[0], nodes[0]).start()
	old := leaderOf(t, nodes...)
	remaining := append(except(nodes, old), fresh)
	l.use(remaining)
	l.await(50)
	out, code := rsqld(t, "", "replace", old.name, fresh.name, "--addr", fresh.address, "--cred", adminOf(fresh))
	if code != 0 {
		t.Fatalf("replace exits with %d: %s", code, out)
	}
	old.awaitExit(exitRemoved)
	awaitVoters(t, 3, remaining...)
	l.await(50)
	out, code = rsqld(t, "", "replace", remaining[0].name, fresh.name, "--addr", fresh.address, "--cred", adminOf(fresh))
	if code != 1 || !strings.Contains(out, "is a voter already") {
		t.Errorf("replace by a voter exits with %d: %s", code, out)
	}
	l.close(remaining)
}

// TestDrillAddressesChange proves that the cluster continues after all its nodes were restarted with new addresses and
// only one of these in --join.
func TestDrillAddressesChange(t *testing.T) {
	t.Parallel()
	nodes := trio(t)
	w := startWriters(t, 4, nodes...)
	w.awaitAcks(100)
	w.finish()
	var before []string
	for _, p := range nodes {
		p.kill()
		before = append(before, p.address)
	}
	begun := time.Now()
	for i, p := range nodes {
		p.address = freeAddress(t)
		for slices.Contains(before, p.address) {
			p.address = freeAddress(t)
		}
		p.args = nil
		if i > 0 {
			p.args = []string{"--join", nodes[0].address}
		}
		p.launch()
	}
	for _, p := range nodes {
		p.await()
		p.eventually("to know all new addresses", func(ctx context.Context) error {
			rows, err := controlAt(ctx, p.config(), "nodes")
			for i, other := range nodes {
				if text := fmt.Sprint(rows); !strings.Contains(text, other.address) || strings.Contains(text, before[i]) {
					return fmt.Errorf("the nodes are %s", text)
				}
			}
			return err
		})
	}
	settle(t, nodes...)
	w.check(nodes...)
	report("addresses_change nodes=%d seconds=%.1f rows=%d lost=0", len(nodes), time.Since(begun).Seconds(), w.acked.Load())
}
