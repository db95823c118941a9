package sim

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/rsqld/rsqld/raft"
)

// network delivers messages independently: a delayed message can be overtaken. A direction between two nodes can be cut
// or delayed. Messages that were sent before a crash may arrive after the restart.
type network struct {
	world  *World
	chance *rand.Rand
	// cut contains the directions that drop all messages. clogged contains the time before which a direction delivers
	// nothing.
	cut     map[[2]raft.ID]bool
	clogged map[[2]raft.ID]time.Duration
	// distances add to the delay of every message.
	distances *distances
}

// lateBy is the mean delay of a late duplicate.
const lateBy = 3 * time.Second

func newNetwork(w *World) *network {
	return &network{world: w, chance: w.chance("network"), distances: newDistances(w),
		cut: map[[2]raft.ID]bool{}, clogged: map[[2]raft.ID]time.Duration{}}
}

// send delivers a message, unless it is lost.
func (net *network) send(m raft.Message) {
	w, s := net.world, &net.world.swarm
	envelope := m.Header()
	way := [2]raft.ID{envelope.From, envelope.To}
	w.trace.mix(uint64(w.now), uint64(way[0]), uint64(way[1]), uint64(envelope.Term))
	lost := net.cut[way] || happens(net.chance, s.loss)
	if !lost {
		net.deliver(m, max(exponential(net.chance, s.delay), net.clogged[way]-w.now))
	}
	if happens(net.chance, s.duplicate) {
		delay := exponential(net.chance, s.delay)
		if happens(net.chance, s.late) {
			delay = exponential(net.chance, lateBy)
		}
		net.deliver(m, delay)
	}
}

// carry executes a function on the receiving side after a delay, unless the direction is cut by then.
func (net *network) carry(from, to raft.ID, delay time.Duration, do func()) {
	way := [2]raft.ID{from, to}
	net.world.after(max(delay, net.clogged[way]-net.world.now)+net.distances.of(way), func() {
		if !net.cut[way] {
			do()
		}
	})
}

func (net *network) deliver(m raft.Message, delay time.Duration) {
	envelope := m.Header()
	way := [2]raft.ID{envelope.From, envelope.To}
	net.world.after(delay+net.distances.of(way), func() {
		// A cut also drops messages that are already on their way.
		if !net.cut[way] {
			to := net.world.node(envelope.To)
			to.measured(envelope.From)
			to.receive(m)
		}
	})
}

// heal ends all temporary partitions and delays.
func (net *network) heal() {
	if net.world.calm {
		return
	}
	clear(net.cut)
	clear(net.clogged)
}

// calm removes all faults between the members of core. The connections of other nodes to the core remain permanently
// interrupted in at least one direction. A node with both directions to a part of the core could become leader, and the
// members that it does not reach could not replace it. No other node sends to the core if one of them has a
// configuration in which the core is not a quorum: the core would adopt it from a leader that then remains unreachable.
func (net *network) calm(core []*node) {
	s := &net.world.swarm
	s.loss, s.duplicate, s.delay = 0, 0, min(s.delay, time.Millisecond)
	clear(net.clogged)
	for _, a := range core {
		for _, b := range core {
			delete(net.cut, [2]raft.ID{a.id, b.id})
		}
	}
	safe := !slices.ContainsFunc(net.world.nodes, func(n *node) bool { return !n.hasQuorum(core) })
	for _, out := range net.world.nodes {
		if slices.Contains(core, out) {
			continue
		}
		sends, hears := net.chance.IntN(2) == 0 && safe, net.chance.IntN(2) == 0
		for _, in := range core {
			net.cut[[2]raft.ID{out.id, in.id}] = !sends || net.chance.IntN(3) == 0
			net.cut[[2]raft.ID{in.id, out.id}] = sends || !hears || net.chance.IntN(3) == 0
		}
	}
}
