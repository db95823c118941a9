package measure

import (
	"sync/atomic"
	"time"
)

// Load counts the statements that a node has executed in one database.
type Load struct {
	reads, writes, nanoseconds atomic.Int64
}

// Work is the value of a Load.
type Work struct {
	Reads, Writes int64
	// Time is the duration of the executions, without their waits for other writers.
	Time time.Duration
}

// Add counts the execution of a request.
func (l *Load) Add(writes bool, took time.Duration) {
	if writes {
		l.writes.Add(1)
	} else {
		l.reads.Add(1)
	}
	l.nanoseconds.Add(int64(took))
}

// Work returns the sums.
func (l *Load) Work() Work {
	return Work{l.reads.Load(), l.writes.Load(), time.Duration(l.nanoseconds.Load())}
}

// Plus returns the sum of w and other.
func (w Work) Plus(other Work) Work {
	return Work{w.Reads + other.Reads, w.Writes + other.Writes, w.Time + other.Time}
}
