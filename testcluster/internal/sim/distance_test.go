package sim

import (
	"testing"
	"time"

	"github.com/rsqld/rsqld/raft"
)

// After the failure of a leader, the remaining nodes elect another one at any distance. In half of the worlds, the last
// node is distant and all others are near each other.
func TestElectionAtDistance(t *testing.T) {
	worlds := uint64(80)
	if testing.Short() {
		worlds = 8
	}
	for seed := range worlds {
		w := peaceful(seed)
		if seed < worlds/2 {
			w.network.distances.ways = oneFar(raft.ID(len(w.nodes)), 200*time.Millisecond)
		}
		limit := 10 * w.timeout()
		w.run(w.now + limit)
		leader := w.leader()
		if leader == nil {
			t.Errorf("seed %d: no first leader within %v", seed, limit)
			continue
		}
		leader.lose("the test has killed it")
		leader.end(true)
		w.run(w.now + limit)
		if next := w.leader(); next == nil || next.term <= leader.term {
			t.Errorf("seed %d: no leader %v after the failure of node %d", seed, limit, leader.id)
		}
		if w.violation != nil {
			t.Error(w.violation)
		}
	}
}

// peaceful returns a world of three or five distant nodes without faults.
func peaceful(seed uint64) *World {
	w := newWorld(Options{Seed: seed, adjust: func(s *swarm) {
		s.voters = 3 + 2*int(seed%2)
		s.loss, s.duplicate, s.drift, s.curse, s.applyErrors, s.patient = 0, 0, 0, 0, 0, 0
		clear(s.weights[:])
	}})
	d := w.network.distances
	d.far, d.places, d.change = maxOneWay, 0, 0
	d.move()
	return w
}

// oneFar returns distances at which the last of several nodes is far from all others.
func oneFar(nodes raft.ID, far time.Duration) map[[2]raft.ID]time.Duration {
	ways := map[[2]raft.ID]time.Duration{}
	for a := raft.ID(1); a <= nodes; a++ {
		for b := raft.ID(1); b <= nodes; b++ {
			if a == nodes || b == nodes {
				ways[[2]raft.ID{a, b}] = far
			} else {
				ways[[2]raft.ID{a, b}] = time.Millisecond
			}
		}
	}
	return ways
}
