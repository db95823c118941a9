package cluster

import (
	"slices"
	"sync"
	"time"

	"github.com/rsqld/rsqld/raft"
)

// A leader stamps entries with its clock. The cluster's time is the maximum of all stamps (engine.LastTime): after a
// single stamp that is a year ahead, the cluster's time stands still for a year or until it is set. Therefore a leader
// whose clock is more than Config.MaxClockAhead ahead of the voters' median issues no stamps and transfers the
// leadership until its clock is right. It knows the clocks of a majority from the votes that elected it. A clock that
// is behind does no harm, because the maximum never decreases.

// clockMemory is how long a peer's clock is used after it was received. Peers send their clocks every
// second. In one minute, the clocks of intact machines drift apart by much less than a second.
const clockMemory = time.Minute

// Clocks compares this node's wall clock with those of its peers.
type Clocks struct {
	// now returns this node's wall clock. limit is how far it may be ahead.
	now   func() time.Time
	limit time.Duration

	mu    sync.Mutex // guards the fields below
	peers map[raft.ID]peerClock
	// wrong reports that the clock was ahead by more than limit at the last check, and lead is the difference measured
	// then. wrong remains true until lead is at most half of limit, so that a clock near the limit does not alternate
	// between the two states.
	wrong bool
	lead  time.Duration
}

// NewClocks returns the clocks of a node that has heard no peer yet.
func NewClocks(now func() time.Time, limit time.Duration) *Clocks {
	return &Clocks{now: now, limit: limit}
}

// peerClock is a peer's clock in Unix nanoseconds and the time at which it was received. The latency of the network is
// negligible.
type peerClock struct {
	clock int64
	at    time.Time // its monotonic reading is used
}

// set stores the clock that a peer has sent.
func (c *Clocks) set(peer raft.ID, clock int64, at time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.peers == nil {
		c.peers = make(map[raft.ID]peerClock)
	}
	c.peers[peer] = peerClock{clock, at}
}

// Receive stores the clock that a peer has just sent.
func (c *Clocks) Receive(peer raft.ID, clock int64) { c.set(peer, clock, time.Now()) }

// of returns the clock of a peer at the time at. known is false if the last message is older than clockMemory.
func (c *Clocks) of(peer raft.ID, at time.Time) (unixNano int64, known bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	h, ok := c.peers[peer]
	return h.clock + int64(at.Sub(h.at)), ok && at.Sub(h.at) <= clockMemory
}

// usualVoters is the capacity of lists of voters, which each write would otherwise allocate.
const usualVoters = 8

// ahead returns the difference between wall, this node's clock at the time at, and the median of the voters' clocks. A
// voter without a message within clockMemory counts as far ahead, and of two medians the later one is used. Therefore
// only a majority of the voters can show that a node is ahead, and a majority always remains that is not: wrong clocks
// alone never prevent the election of a leader. known is false if too few clocks are known. With two voters the result
// is never positive, because it is unknown which clock is right.
func (c *Clocks) ahead(self raft.ID, voters []raft.ID, wall int64, at time.Time) (lead time.Duration, known bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	leads := make([]time.Duration, 0, usualVoters)
	for _, id := range voters {
		if id == self {
			leads = append(leads, 0)
			continue
		}
		if h, ok := c.peers[id]; ok && at.Sub(h.at) <= clockMemory {
			leads = append(leads, time.Duration(wall-h.clock)-at.Sub(h.at))
		}
	}
	majority := len(voters)/2 + 1
	if len(voters) == 0 || len(leads) < majority {
		return 0, false
	}
	slices.Sort(leads)
	return leads[len(leads)-majority], true
}

// judge stores the lead. It reports whether the node's clock is wrong, and whether that has changed.
func (c *Clocks) judge(lead time.Duration) (wrong, changed bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	limit := c.limit
	if c.wrong {
		limit /= 2
	}
	wrong = lead > limit
	changed = wrong != c.wrong
	c.wrong, c.lead = wrong, lead
	return wrong, changed
}

// state returns the result of the last judge.
func (c *Clocks) state() (wrong bool, lead time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.wrong, c.lead
}
