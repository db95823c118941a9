//go:build !windows

package process

import (
	"syscall"
	"testing"
	"time"
)

// TestDrillPausedNode proves that a paused process, whether follower or leader, causes no lost write. When it
// continues, it follows the leader without causing an election.
func TestDrillPausedNode(t *testing.T) {
	long(t)
	nodes := Trio(t, defaultElections)
	w := startDrillWriters(t, 6, configFor(nodes...))
	for _, role := range []string{"follower", "leader"} {
		w.awaitAcks(100)
		paused := LeaderOf(t, nodes...)
		others := Except(nodes, paused)
		if role == "follower" {
			paused = others[0]
			others = Except(nodes, paused)
		}
		before := TermOf(t, others[0])
		paused.signal(syscall.SIGSTOP)
		pause := lasting(time.Second, 10*time.Second)
		deadline := time.After(pause)
		LeaderOf(t, others...)
		acked := w.acked.total()
		w.awaitAcks(50)
		<-deadline
		during := w.acked.total() - acked
		term := TermOf(t, others[0])
		if role == "follower" && term != before {
			t.Errorf("a paused follower caused an election: term %d became %d", before, term)
		}
		paused.signal(syscall.SIGCONT)
		Settle(t, nodes...)
		w.awaitAcks(100)
		after := TermOf(t, others[0])
		if after != term {
			t.Errorf("the return of a paused %s caused an election: term %d became %d", role, term, after)
		}
		if got := TermOf(t, paused); got != after {
			t.Errorf("the paused %s is in term %d, but the others are in %d", role, got, after)
		}
		report("paused_%s pause=%v term_before=%d term_during=%d term_after=%d acked_meanwhile=%d",
			role, pause, before, term, after, during)
	}
	w.finish()
	Settle(t, nodes...)
	w.check(nodes...)
	verified(t, nodes...)
}

func (p *Process) signal(s syscall.Signal) {
	p.t.Helper()
	if err := p.run.Signal(s); err != nil {
		p.t.Fatal(err)
	}
}
