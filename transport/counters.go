package transport

import (
	"sync"
	"sync/atomic"
)

// Counters counts what an Endpoint has done since it was opened.
type Counters struct {
	// Sent and Received count consensus messages. Clocks counts received messages that contained only a clock.
	Sent, Received, Clocks uint64
	// Datagrams counts messages sent as datagrams, Oversized those that were too large for one and used the stream.
	Datagrams, Oversized uint64
	// NoConnection and QueueFull count messages that were dropped before they were sent.
	NoConnection, QueueFull uint64
	// Inactive counts messages that were dropped because the node was not active yet.
	Inactive uint64
	// Misfit counts dropped messages whose cluster, sender, receiver or incarnation did not match the connection,
	// Malformed those that could not be decoded.
	Misfit, Malformed uint64
	// Refused counts refused connections, Disconnected those that were closed because a peer violated the protocol.
	Refused, Disconnected uint64
	// Snapshots counts the sent parts of snapshots.
	Snapshots SnapshotTally
	// Sessions, Relays and Joins are the current numbers.
	Sessions, Relays, Joins int
	// TurnedAway counts sessions and joins beyond a limit.
	TurnedAway uint64
}

// counters holds the current values of Counters.
type counters struct {
	sent, received, datagrams, oversized atomic.Uint64
	clocks, noConnection, queueFull      atomic.Uint64
	misfit, malformed                    atomic.Uint64
	refused, disconnected, turnedAway    atomic.Uint64
	inactive                             atomic.Uint64
	snapshots                            tallies
	relays, joins                        places
	sessions                             *quota
}

// Counters returns the current values of the counters.
func (e *Endpoint) Counters() Counters {
	c := &e.counters
	return Counters{
		Sent: c.sent.Load(), Received: c.received.Load(), Clocks: c.clocks.Load(), Datagrams: c.datagrams.Load(), Oversized: c.oversized.Load(),
		NoConnection: c.noConnection.Load(), QueueFull: c.queueFull.Load(), Inactive: c.inactive.Load(),
		Misfit: c.misfit.Load(), Malformed: c.malformed.Load(), Refused: c.refused.Load(), Disconnected: c.disconnected.Load(),
		Snapshots: c.snapshots.total(),
		Sessions:  c.sessions.taken(), Relays: c.relays.taken(), Joins: c.joins.taken(),
		TurnedAway: c.turnedAway.Load(),
	}
}

// places counts how many of a limited number of places are taken.
type places struct {
	mu    sync.Mutex // guards the fields below
	used  int
	empty chan struct{} // closed when used becomes zero; nil without a waiter
}

// tryAcquire takes a place if fewer than limit are taken.
func (p *places) tryAcquire(limit int) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.used >= limit {
		return false
	}
	p.used++
	return true
}

func (p *places) release() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.used--; p.used == 0 && p.empty != nil {
		close(p.empty)
		p.empty = nil
	}
}

func (p *places) taken() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.used
}

// emptied returns a channel that is closed when no place is taken.
func (p *places) emptied() <-chan struct{} {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.empty == nil {
		p.empty = make(chan struct{})
	}
	empty := p.empty
	if p.used == 0 {
		close(p.empty)
		p.empty = nil
	}
	return empty
}
