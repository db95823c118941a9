package sim

import (
	"math/rand/v2"
	"time"

	"github.com/rsqld/rsqld/raft"
)

// maxOneWay is the maximum one-way delay between two nodes. A round trip takes at most 800 ms.
const maxOneWay = 400 * time.Millisecond

// distances contains the delay that the locations of the nodes add to each message, by direction. In most worlds all
// nodes are in one place. In the others, each direction has its own delay, or the nodes are in two distant places, and
// the delays may change.
type distances struct {
	chance *rand.Rand
	// far is the maximum delay in this world, or 0 if all nodes are in one place. places is the number of places, or 0
	// if each direction has its own delay. change is the mean time between two changes, or 0 if there are none.
	far    time.Duration
	places int
	change time.Duration
	// ways contains the delays that were drawn since the last change.
	ways map[[2]raft.ID]time.Duration
	// place contains the places of nodes that were drawn since the last change.
	place map[raft.ID]int
}

func newDistances(w *World) *distances {
	d := &distances{chance: w.chance("distances")}
	if d.chance.IntN(3) == 0 {
		d.far = maxOneWay / time.Duration([]int{1, 1, 4, 16}[d.chance.IntN(4)])
		d.places = []int{0, 2}[d.chance.IntN(2)]
		d.change = []time.Duration{0, 3 * time.Second, 15 * time.Second}[d.chance.IntN(3)]
		// With large entries or the smallest limits, a node needs a round trip for each entry and never catches up.
		s := &w.swarm
		s.size, s.message, s.window, s.inflight = min(s.size, 40), max(s.message, 2000), max(s.window, 8000), max(s.inflight, 4)
	}
	d.move()
	if d.change > 0 {
		w.after(exponential(d.chance, d.change), func() { d.changeDistances(w) })
	}
	return d
}

// changeDistances changes the delays repeatedly during the phase of faults.
func (d *distances) changeDistances(w *World) {
	if !w.calm && d.change > 0 {
		d.move()
		w.after(exponential(d.chance, d.change), func() { d.changeDistances(w) })
	}
}

// move discards the delays, so that new ones are drawn.
func (d *distances) move() {
	d.ways, d.place = map[[2]raft.ID]time.Duration{}, map[raft.ID]int{}
}

// of returns the delay of one direction.
func (d *distances) of(way [2]raft.ID) time.Duration {
	if d.far == 0 {
		return 0
	}
	distance, known := d.ways[way]
	if !known {
		distance = time.Duration(d.chance.Int64N(int64(d.far)))
		if d.places > 0 {
			distance = 0
			if d.placeOf(way[0]) != d.placeOf(way[1]) {
				distance = d.far
			}
		}
		d.ways[way] = distance
	}
	return distance
}

func (d *distances) placeOf(id raft.ID) int {
	place, known := d.place[id]
	if !known {
		place = d.chance.IntN(d.places)
		d.place[id] = place
	}
	return place
}

// timeout returns the longest election timeout of a node.
func (w *World) timeout() time.Duration {
	t := max(T, 3*2*w.network.distances.far)
	if w.swarm.patient != 0 {
		t = max(t, patientTimeout)
	}
	return t
}

const (
	// probeInterval is the interval of the messages that the transport sends on idle connections.
	probeInterval = 500 * time.Millisecond
	// linkLife is the time after the last message after which a connection is lost.
	linkLife = 2 * time.Second
)

// roundTrips are the newest measurements of the round trip time to a peer.
type roundTrips struct {
	newest [4]time.Duration
	count  int
	at     time.Duration
}

// measure simulates the messages with which the transport of a node measures its round trip times, until the process
// ends.
func (n *node) measure(life uint64) {
	n.later(life, probeInterval, func() {
		w := n.world
		for _, peer := range w.nodes {
			if peer == n {
				continue
			}
			w.network.carry(n.id, peer.id, 0, func() {
				if peer.up && peer.paused <= w.now {
					w.network.carry(peer.id, n.id, 0, func() { n.measured(peer.id) })
				}
			})
		}
		n.measure(life)
	})
}

// measured records the current round trip time to a peer that has answered.
func (n *node) measured(peer raft.ID) {
	const pause = 20 * time.Millisecond
	if !n.up {
		return
	}
	r := n.roundTrips[peer]
	if r == nil {
		r = &roundTrips{}
		n.roundTrips[peer] = r
	}
	if r.count > 0 && n.world.now-r.at < pause {
		return
	}
	d := n.world.network.distances
	// The result must not be 0, which means unknown.
	r.newest[r.count%len(r.newest)] = d.of([2]raft.ID{n.id, peer}) + d.of([2]raft.ID{peer, n.id}) + 1
	r.count++
	r.at = n.world.now
}

// RoundTrip is replica.Config.RoundTrip.
func (n *node) RoundTrip(peer raft.ID) time.Duration {
	r := n.roundTrips[peer]
	if r == nil || n.world.now-r.at > linkLife {
		return 0
	}
	least := r.newest[0]
	for _, d := range r.newest[:min(r.count, len(r.newest))] {
		least = min(least, d)
	}
	return least
}
