package read

import (
	"sync"
	"sync/atomic"
	"time"
)

// quietTime is the time after the last write at which reads get the last core.
const quietTime = time.Second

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

// BeginWrite takes the last core from the reads, until quietTime after EndWrite. It does not wait.
func (l *Limits) BeginWrite() {
	c := &l.lastCore
	c.mu.Lock()
	defer c.mu.Unlock()
	c.writes++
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
	if c.isWithheld && c.writes == 0 && time.Since(c.wrote) >= quietTime {
		c.isWithheld = false
		l.Turns.Withhold(0)
	}
}

// isRecalled returns true once after BeginWrite has taken the core.
func (c *lastCore) isRecalled() bool { return c.recalled.Load() && c.recalled.Swap(false) }
