package sim

import (
	"testing"
	"time"
)

// A leader can still be handing over when the faults end. If the core counted as recovered then, checkStability would
// take the election that follows for one without a reason.
func TestRecoveryAwaitsTransfer(t *testing.T) {
	w := newWorld(Options{Seed: 1, Duration: time.Second, adjust: func(s *swarm) {
		s.voters = 3
		s.pause = time.Hour // between two faults
	}})
	written := make([]int, len(w.clients))
	w.run(5 * time.Second)
	if reason := w.missing(w.nodes, written); reason != "" {
		t.Fatalf("before the transfer: %s", reason)
	}
	w.transfer(0)
	if w.missing(w.nodes, written) == "" {
		t.Error("the core counts as recovered during a transfer")
	}
	w.run(w.now + time.Second)
	if reason := w.missing(w.nodes, written); reason != "" || w.violation != nil {
		t.Errorf("after the transfer: %q, %v", reason, w.violation)
	}
}

// A leader that is paused when the faults end has heard nobody for long, and has had no time to notice that. The seed
// decides whether it belongs to the core.
func TestPausedLeaderGetsTime(t *testing.T) {
	for seed := range uint64(10) {
		w := newWorld(Options{Seed: seed, Duration: time.Second, adjust: func(s *swarm) {
			s.voters = 3
			s.pause = time.Hour // between two faults
		}})
		w.run(5 * time.Second)
		for _, n := range w.nodes {
			n.paused = w.now + time.Hour
		}
		w.run(w.now + 2*w.silence())
		for _, n := range w.nodes { // so no message precedes the next tick
			n.mail = nil
			n.proposals = nil
			n.reads = nil
			n.tick = false
		}
		w.checkLiveness()
		if w.violation != nil {
			t.Errorf("seed %d: %v", seed, w.violation)
		}
	}
}
