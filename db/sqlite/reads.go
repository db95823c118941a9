package sqlite

import "sync/atomic"

// Reads tracks the running file reads of several connections, so that an observer finds one that hangs among others
// that end. Reads are too frequent to look at the clock. Each counts in the current round instead, and the next round
// begins only when the one before the current one is over.
type Reads struct {
	round   atomic.Int64
	running [2]atomic.Int64 // by the parity of the round
}

// begin returns the counter that the caller decrements after its read.
func (r *Reads) begin() *atomic.Int64 {
	running := &r.running[r.round.Load()%2]
	running.Add(1)
	return running
}

// Observe returns the oldest round that may have a running read, and whether it has one. If two calls return the same
// round, a read has run for all the time between them. Only one goroutine may call it.
func (r *Reads) Observe() (round int64, isRunning bool) {
	current := r.round.Load()
	if r.running[(current+1)%2].Load() > 0 {
		return current - 1, true
	}
	r.round.Add(1)
	return current, r.running[current%2].Load() > 0
}
