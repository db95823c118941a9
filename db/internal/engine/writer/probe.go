package writer

import "github.com/rsqld/rsqld/db/internal/engine/model"

// The tests of package engine, which apply whole logs, observe and disturb the writer through this file.

// Source is a value or check that makes the results of an entry equal on all replicas. The package
// documentation lists them. TestEqualFailsWithout proves that each is needed.
type Source uint8

const (
	SourceClock Source = 1 << iota
	sourceSeed
	sourceState
	sourceForeignKeys
	sourceSchema
	sourceVeto
	sourceSession
	SourceTemporary
)

// uses reports whether a source is enabled. Only tests disable one.
func (w *Writer) uses(s Source) bool { return w.omitted&s == 0 }

// Omit disables sources. Only tests call it.
func (w *Writer) Omit(s Source) { w.omitted = s }

// Config returns the configuration in use, which a test may change between two batches.
func (w *Writer) Config() *Config { return &w.config }

// UsedSavepoint reports whether the last entry had a savepoint.
func (w *Writer) UsedSavepoint() bool { return w.left.savepoint }

// VisitedRegisters returns the number of registers that the meter has measured.
func (w *Writer) VisitedRegisters() int64 { return w.meter.visited }

// Counts are all that the meter has counted for an entry.
type Counts struct {
	model.Budget
	Operations, ExactSteps, LightValue int64
}

// Counts returns those of the last entry that was executed.
func (w *Writer) Counts() Counts {
	return Counts{w.meter.done, w.meter.operations, w.meter.exactSteps, w.meter.lightValue()}
}
