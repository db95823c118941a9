package writer

import "sync/atomic"

// Activity counts the signs of life of a writer. Steps alone are not enough: a single one can sort an index or drop a
// table. Its methods may be called concurrently.
type Activity struct {
	// Operations counts the reads, writes and syncs of files, and Waiting those that are running.
	Operations, Waiting atomic.Int64
	// Halted interrupts the statements of entries, and prevents their commit.
	Halted atomic.Bool
	// ticks counts the progress callbacks. remainders is the sum of the steps of statements after their last callback.
	ticks, remainders atomic.Int64
	// running is the number of statements that are compiled or run.
	running atomic.Int64
}

// Steps returns the number of steps of SQLite's virtual machine so far.
func (a *Activity) Steps() int64 { return a.ticks.Load()*StepsPerCount + a.remainders.Load() }

func (a *Activity) BeginStatement() { a.running.Add(1) }

// endStatement records the end of a statement with so many steps.
func (a *Activity) endStatement(steps int64) {
	a.remainders.Add(steps % StepsPerCount)
	a.running.Add(-1)
}

// Computes reports whether a statement runs and does not wait for a file.
func (a *Activity) Computes() bool { return a.running.Load() > 0 && a.Waiting.Load() == 0 }
