package sim

import (
	"math/rand/v2"
	"time"

	"github.com/rsqld/rsqld/raft"
)

// swarm contains the random parameters of a world. Each seed selects the probability of each kind of fault, so that
// some worlds have mainly partitions and others mainly crashes. If all faults always occurred together, they would hide
// each other's effects.
type swarm struct {
	voters, clients, keys int
	// think is the mean pause between two operations of a client. size is the maximum padding of a write in bytes.
	think time.Duration
	size  int
	// transactions reports that half of the writes are transactions.
	transactions bool

	// loss and duplicate are probabilities per message. late is the probability that a duplicate arrives seconds later.
	// delay is the mean latency.
	loss, duplicate, late float64
	delay                 time.Duration
	// drift is the maximum error of a clock's rate.
	drift float64

	// pause is the mean time between two actions of the nemesis. weights contains the relative frequencies of the kinds
	// of actions.
	pause   time.Duration
	weights [actionKinds]int
	// curse is the probability that a fault affects a leader soon after its election, and curseAfter is the mean time
	// until then. Many errors concern the unfinished work of a new leader.
	curse      float64
	curseAfter time.Duration
	// down is the mean time until a crashed node restarts.
	down time.Duration
	// applyErrors is the probability that applying an entry fails.
	applyErrors float64
	// patient is a node whose configured election timeout is longer, or 0.
	patient raft.ID
	// The limits of all nodes are small, so that they are reached.
	segment, logMax                        int64
	cache, message, window, inflight, tail int
}

// maxVoters is the maximum initial number of voters.
const maxVoters = 7

func drawSwarm(chance *rand.Rand) swarm {
	pick := func(choices ...int) int { return choices[chance.IntN(len(choices))] }
	s := swarm{
		voters:  pick(1, 2, 3, 3, 3, 3, 4, 5, 5, 5, 6, maxVoters),
		clients: 2 + chance.IntN(4), keys: 6 + chance.IntN(6),
		think: time.Duration(pick(5, 20, 60)) * time.Millisecond, size: pick(0, 40, 40, 400, 3000),
		delay:   time.Duration(pick(100, 500, 500, 3000)) * time.Microsecond,
		drift:   float64(pick(0, 1, 50)) / 1000,
		pause:   time.Duration(pick(150, 400, 1000)) * time.Millisecond,
		down:    time.Duration(pick(50, 300, 1500)) * time.Millisecond,
		segment: int64(pick(16, 16, 64)) << 10, cache: pick(1, 2<<10, 64<<10),
		message: pick(200, 2000, 1<<20), window: pick(400, 8000, 1<<20), inflight: pick(1, 4, 256), tail: pick(200, 4000, 1<<20),
	}
	if chance.IntN(2) == 0 {
		s.loss = float64(pick(1, 5, 20)) / 100
	}
	if chance.IntN(2) == 0 {
		s.duplicate, s.late = float64(pick(1, 10))/100, float64(pick(0, 10, 50))/100
	}
	if chance.IntN(2) == 0 {
		s.curse, s.curseAfter = float64(pick(20, 60, 90))/100, time.Duration(pick(2, 10, 50))*time.Millisecond
	}
	if chance.IntN(3) == 0 {
		s.applyErrors = float64(pick(1, 20)) / 1000
	}
	s.logMax = s.segment * int64(pick(32, 48, 1<<10))
	for _, burst := range []*int{&s.message, &s.window} {
		*burst = min(*burst, int(s.logMax/32))
	}
	for kind := range s.weights {
		s.weights[kind] = pick(0, 0, 1, 2, 5)
	}
	if chance.IntN(4) == 0 {
		s.patient = raft.ID(1 + chance.IntN(s.voters))
	}
	s.transactions = chance.IntN(4) == 0
	return s
}
