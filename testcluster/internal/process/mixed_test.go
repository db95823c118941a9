//go:build upgrade

package process

import (
	"context"
	"fmt"
	"runtime"
	"testing"
	"time"

	"github.com/rsqld/rsqld/testcluster/internal/harness"
	"github.com/rsqld/rsqld/testcluster/internal/release"
)

// TestUpgradePaused proves that an idle cluster with nodes of the previous release and of this program has no election, whichever of them
// is the leader. It uses the default election timeout, so it needs an otherwise idle machine.
func TestUpgradePaused(t *testing.T) {
	old, err := release.Newest().Program()
	harness.Must(t, err)
	for leads, program := range map[string]string{"old": old, "new": Binary} {
		t.Run(leads+" leader", func(t *testing.T) {
			t.Parallel()
			nodes := startMixed(t, old, Binary)
			for _, p := range nodes {
				if p.program == program {
					p.lead()
					break
				}
			}
			stayIdle(t, nodes, 2*time.Minute)
		})
	}
}

// startMixed starts three nodes with the old program, and upgrades the last one.
func startMixed(t *testing.T, old, current string) (nodes []*Process) {
	for i := range 3 {
		p := New(t, fmt.Sprint("n", i+1), defaultElections)
		if i > 0 {
			p.Joins(nodes[0], nodes[0])
		}
		p.program = old
		nodes = append(nodes, p.Start())
	}
	AwaitVoters(t, 3, nodes...)
	nodes[2].Stop()
	nodes[2].program = current
	nodes[2].Start()
	return nodes
}

// lead makes the node the leader.
func (p *Process) lead() {
	p.eventually("to be the leader", func(ctx context.Context) error {
		if role, err := p.role(ctx); err != nil || role == "leader" {
			return err
		}
		return fmt.Errorf("the transfer returned %v", harness.Manage(ctx, p.Config(), "transfer", p.Name))
	})
}

// stayIdle waits, and checks that the term is the same afterwards. On Linux, no node may take more than 3 % of a core.
func stayIdle(t *testing.T, nodes []*Process, idle time.Duration) {
	term := TermOf(t, LeaderOf(t, nodes...))
	used := func(p *Process) time.Duration {
		if runtime.GOOS != "linux" {
			return 0
		}
		return CPU(t, p)
	}
	var before []time.Duration
	for _, p := range nodes {
		before = append(before, used(p))
	}
	<-time.After(idle)
	for i, p := range nodes {
		percent, elections := 100*float64(used(p)-before[i])/float64(idle), TermOf(t, p)-term
		fmt.Printf("upgrade: test=%s node=%s elections=%d idle_percent=%.2f\n", t.Name(), p.Name, elections, percent)
		if elections != 0 || percent > 3 {
			t.Errorf("%s had %d elections and took %.2f %% of a core", p.Name, elections, percent)
		}
	}
}
