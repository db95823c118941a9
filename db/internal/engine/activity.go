package engine

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/writer"
	"github.com/rsqld/rsqld/db/sqlite"
)

// stallTime is the time without a step or a file operation after which the writer counts as stalled.
const stallTime = 10 * time.Second

// Work describes a running call of Apply. Such a call ends after the first entry that exceeds Config.BatchTime, so the
// work of a long call is that of one entry.
type Work struct {
	Began time.Time
	// Steps is the number of steps of SQLite's virtual machine so far.
	Steps int64
	// Stalled reports that nothing has happened for a long time, for example because the disk does not answer.
	Stalled bool
	// Late reports that the entry is a long write that a majority of the voters has executed before.
	Late bool
	// Checks reports that an entry has failed, and that the whole file is being searched for damage.
	Checks bool
}

// activity observes the calls of Apply. A statement counts as alive unless it waits for a file.
type activity struct {
	writer.Activity
	reads sqlite.Reads
	// isLate is Work.Late.
	isLate atomic.Bool
	// checks counts the running calls of checkAfter.
	checks atomic.Int32

	mu sync.Mutex // guards the fields below
	// began is the beginning of the running Apply, or zero. before is the result of steps at that time.
	began  time.Time
	before int64
	// seen is the sum of the counters at the last observation, and changed the first observation of that sum. The
	// writer does not read the clock itself, because it counts too often.
	seen    int64
	changed time.Time
	// delay is that of the calls of Apply that have ended.
	delay Delay
}

// begin records the beginning of Apply.
func (a *activity) begin(now time.Time) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.began, a.before, a.changed = now, a.Steps(), now
}

// end records its end.
func (a *activity) end() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.delay, a.began = a.delayNow(), time.Time{}
	a.isLate.Store(false)
}

// LongEntryTime is the time after which the execution of entries counts as long. Ordinary ones take a fifth of it.
const LongEntryTime = 250 * time.Millisecond

// Delay describes the long entries of all databases since the start of the node, including a running one.
type Delay struct {
	// Total is the time that they have taken. Last is the last moment at which one ran.
	Total time.Duration
	Last  time.Time
}

// delayNow returns the current Delay. The caller holds a.mu.
func (a *activity) delayNow() Delay {
	if a.began.IsZero() || time.Since(a.began) < LongEntryTime {
		return a.delay
	}
	return Delay{a.delay.Total + time.Since(a.began), time.Now()}
}

// Delay returns how long entries have delayed the node.
func (e *Engine) Delay() Delay {
	a := &e.activity
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.delayNow()
}

// Applying reports whether Apply is running, and describes its work. It does not wait for Apply.
func (e *Engine) Applying() (_ Work, applies bool) {
	a := &e.activity
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.began.IsZero() {
		return Work{}, false
	}
	return Work{
		Began: a.began, Steps: a.Steps() - a.before, Stalled: a.isStalled(), Late: a.isLate.Load(),
		Checks: a.checks.Load() > 0,
	}, true
}

// isStalled observes the counters, and reports whether they have not changed for stallTime. The caller holds a.mu.
func (a *activity) isStalled() bool {
	now := time.Now()
	if sum := a.Steps() + a.Operations.Load(); sum != a.seen || a.Computes() {
		a.seen, a.changed = sum, now
	}
	return now.Sub(a.changed) >= stallTime
}

// WritersProgress reports whether any writer has recently done something, also outside of Apply.
func (s *Set) WritersProgress() bool {
	a := &s.root.activity
	a.mu.Lock()
	defer a.mu.Unlock()
	return !a.isStalled()
}

// FileProgress is an observation of file operations. If two in a row are equal and wait, an operation has run since the
// first.
type FileProgress struct {
	Position int64
	Waits    bool
}

// ObserveFiles observes the reads of the writers, and all their file operations. Only one goroutine may call it.
func (s *Set) ObserveFiles() (reads, all FileProgress) {
	a := &s.root.activity
	reads.Position, reads.Waits = a.reads.Observe()
	return reads, FileProgress{a.Operations.Load(), a.Waiting.Load() > 0}
}

// LongReadProgress returns a number that grows while a long read of any database computes.
func (s *Set) LongReadProgress() int64 { return s.root.reads.Limits().LongTicks.Load() }

// Halt interrupts the running entry before the Set is closed. Apply then fails with ErrClosed and stores nothing, so
// that the next start executes the entry again. Reads and all passes over whole files end too.
func (s *Set) Halt() {
	s.root.activity.Halted.Store(true)
	for _, e := range append(s.loaded(), s.root) {
		e.lifetime.Load().end(model.ErrClosed)
	}
}

// CurrentSteps returns the steps of SQLite's virtual machine in the newest write or transaction of this database.
func (e *Engine) CurrentSteps() int64 { return e.steps.Load() }

// WriterSteps returns the number of steps of SQLite's virtual machine in entries and transactions since the start.
func (e *Engine) WriterSteps() int64 { return e.activity.Steps() }
