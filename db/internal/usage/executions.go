package usage

import "sync/atomic"

// Executions counts the statements of interactive transactions, which the leader executes several times.
type Executions struct {
	Reads, Writes StatementCounts
	// ViewMisses counts the executions on a view whose result did not count.
	ViewMisses atomic.Uint64
}

// StatementCounts counts the statements that clients have sent, and all their executions.
type StatementCounts struct{ Sent, Executed atomic.Uint64 }

// Of returns the counts of reads or of writes.
func (e *Executions) Of(isRead bool) *StatementCounts {
	if isRead {
		return &e.Reads
	}
	return &e.Writes
}
