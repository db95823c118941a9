package read

import (
	"sync"
	"sync/atomic"
	"time"
)

const (
	// quietTime is the time after the last write at which reads get the last core.
	quietTime = time.Second
	// pageQuietTime is that time for first pages. It covers the gap between two writes of a busy client.
	pageQuietTime = 2 * time.Millisecond
)

// lastCore is the core that reads use only while the node does not write.
type lastCore struct {
	// turns is the number of turns that it provides: 1, or 0 if reads never get it.
	turns int64
	// recalled is set until a read has released a turn for a write.
	recalled atomic.Bool

	mu sync.Mutex // guards the fields below
	// writes is the number of running writes, and wrote the end of the last one.
	writes     int
	wrote      time.Time
	isWithheld bool
}

// BeginWrite takes the last core from the reads, until their quiet time after EndWrite. It does not wait.
func (l *Limits) BeginWrite() {
	c := &l.lastCore
	c.mu.Lock()
	defer c.mu.Unlock()
	c.writes++
	l.computing.Withhold(c.turns)
	if !c.isWithheld {
		c.isWithheld = true
		l.Turns.Withhold(c.turns)
		c.recalled.Store(true)
	}
}

// EndWrite ends a BeginWrite.
func (l *Limits) EndWrite() {
	c := &l.lastCore
	c.mu.Lock()
	defer c.mu.Unlock()
	c.writes--
	c.wrote = time.Now()
}

// lendLastCore gives the last core to the reads if the node has been quiet. Each turn calls it, so it needs no timer.
func (l *Limits) lendLastCore() {
	c := &l.lastCore
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.isWithheld || c.writes > 0 {
		return
	}
	quiet := time.Since(c.wrote)
	if quiet >= pageQuietTime {
		l.computing.Withhold(0)
	}
	if quiet >= quietTime {
		c.isWithheld = false
		l.Turns.Withhold(0)
	}
}

// isRecalled returns true once after BeginWrite has taken the core.
func (c *lastCore) isRecalled() bool { return c.recalled.Load() && c.recalled.Swap(false) }
