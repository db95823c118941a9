package sim

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/raft/replica"
)

// probePause is the mean time between two requests of probe at a node.
const probePause = 40 * time.Millisecond

// probe requests read indexes at all nodes during the phase of faults. Each index must cover the entries that any node
// had committed before the request. Clients rarely read beside a replaced leader, because they soon all wait for it.
func (w *World) probe(answers *int) {
	chance := w.chance("probe")
	var next func()
	next = func() {
		if w.calm {
			return
		}
		w.after(exponential(chance, probePause)/time.Duration(len(w.nodes)), next)
		n := w.nodes[chance.IntN(len(w.nodes))]
		if !n.up {
			return
		}
		committed := raft.Index(len(w.checker.chosen))
		n.read(&replica.ReadRound{Done: func(index raft.Index, err error) {
			if err != nil {
				return
			}
			*answers++
			if index < committed {
				w.fail("read-index", "node %d may read at %d, but %d was committed before it asked",
					n.id, index, committed)
			}
		}})
	}
	next()
}

// splitPause is the time between two calls of split. In half of it, the other nodes can replace the leader.
const splitPause = 10 * T

// split repeatedly disconnects the leader and one other node from the rest, sometimes during a change of members.
func (w *World) split(chance *rand.Rand, changes bool) {
	w.after(splitPause, func() { w.split(chance, changes) })
	leader := w.leader()
	if leader == nil {
		return
	}
	members := leader.shadow.configuration().Configuration
	side := []raft.ID{leader.id, members.Members()[chance.IntN(len(members.Members()))]}
	if changes {
		w.nemesis.change(chance)
	}
	w.after(exponential(chance, 4*w.swarm.delay), func() {
		for _, a := range w.nodes {
			for _, b := range w.nodes {
				w.network.cut[[2]raft.ID{a.id, b.id}] = slices.Contains(side, a.id) != slices.Contains(side, b.id)
			}
		}
	})
	w.after(splitPause/2, w.network.heal)
}

// No node gets an old read index, although leaders are replaced while they still reach one node.
func TestReadIndexIsCurrent(t *testing.T) {
	answers := 0
	seeds := cmp.Or(*seedCount, 40)
	for seed := *firstSeed; seed < *firstSeed+seeds; seed++ {
		const duration = 10 * time.Second
		w := newWorld(Options{Seed: seed, Duration: duration, adjust: func(s *swarm) {
			s.voters = []int{2, 3, 3, 5}[seed%4]
			s.think, s.size = 60*time.Millisecond, 0
			s.pause = time.Second
			if s.voters < 5 {
				s.weights[actChange] = 20
			}
		}})
		w.guard(func() {
			w.probe(&answers)
			w.split(w.chance("split"), w.swarm.voters < 5)
			w.run(duration)
		})
		if w.violation != nil {
			t.Error(w.violation)
		}
	}
	t.Logf("%d answers", answers)
	if answers < int(seeds) {
		t.Errorf("only %d requests were answered", answers)
	}
}
