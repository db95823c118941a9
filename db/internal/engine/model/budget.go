package model

import (
	"errors"
	"math"
	"time"

	"github.com/rsqld/rsqld/db/internal/command/commandpb"
)

// Budget is an amount of work, either permitted or done.
type Budget struct {
	Steps, Rows, Bytes int64
	// Light reports that this is the budget of an ordinary script, which also limits the size of values.
	Light bool
	// Stoppable reports that the work can be cancelled, or is known to end. The defaults of the settings sql.max_steps
	// and sql.max_rows do not apply to it.
	Stoppable bool
}

// Unlimited is the budget of an entry that is bounded only by the settings sql.max_*.
var Unlimited = Budget{Steps: math.MaxInt64, Rows: math.MaxInt64, Bytes: math.MaxInt64}

// Rehearsed is the budget of a long write.
var Rehearsed = Budget{Steps: math.MaxInt64, Rows: math.MaxInt64, Bytes: math.MaxInt64, Stoppable: true}

// A write is long if it computes for LongTime on the leader, or exceeds Brief, which takes about as long. So an entry
// that is not rehearsed stays far below the defaults of sql.max_steps and sql.max_rows, even on a fast machine.
const LongTime = 100 * time.Millisecond

// Brief returns the most work of a write that is not long, see LongTime. It follows a low sql.light_steps, with which an
// operator asks for short delays.
func (s *Settings) Brief() Budget {
	return Budget{Steps: 10 * min(s.Light.Steps, 400_000), Rows: 500_000, Bytes: math.MaxInt64}
}

// ErrLong ends the trial of a long write.
var ErrLong = errors.New("the write takes long")

// Exceeds reports whether an amount of work is larger than b.
func (done Budget) Exceeds(b Budget) bool {
	return done.Steps > b.Steps || done.Rows > b.Rows || done.Bytes > b.Bytes
}

// BudgetOf returns the budget of an entry. Only scripts have one.
func (s *Settings) BudgetOf(c *commandpb.Command) Budget {
	switch b := c.Budget; {
	case c.Rehearsed != nil:
		return Rehearsed
	case b != nil:
		return Budget{Steps: b.Steps, Rows: b.Rows, Bytes: b.Bytes}
	case c.GetScript() != nil:
		return Budget{Steps: s.Light.Steps, Rows: s.Light.Rows, Bytes: s.Light.Bytes, Light: true}
	}
	return Unlimited
}

// Enough returns the budget for a script that has done so much in a trial. Rows may change before its entry is applied.
func (done Budget) Enough(least Budget) *commandpb.Budget {
	return &commandpb.Budget{
		Steps: max(2*done.Steps, least.Steps), Rows: max(2*done.Rows, least.Rows),
		Bytes: max(2*done.Bytes, least.Bytes),
	}
}

// UnlimitedBudget returns a budget for an entry that is bounded only by the settings sql.max_*.
func UnlimitedBudget() *commandpb.Budget {
	return &commandpb.Budget{Steps: math.MaxInt64, Rows: math.MaxInt64, Bytes: math.MaxInt64}
}

const (
	// StepsPerTick is the number of steps of the virtual machine between two progress callbacks of a reader.
	StepsPerTick = 1000
	// StatementSteps is the cost of compiling a statement in steps. Each byte of its text adds one step.
	StatementSteps = 500
)
