package txn

import (
	"github.com/rsqld/rsqld/db/command/commandpb"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/writer"
)

// Timestamps follow the commits, so a repetition moves all statements of a transaction to one later time. If uuid7()
// moved with them, its values would lose their order, and each one that the client has received would be a conflict.
// So it keeps the time of the first execution, as random() keeps its seed. A step records that time only if it differs
// from the step's own.

// postpone moves a step to a time, unless its own is later.
func postpone(w *writer.Writer, step *commandpb.Step, earliest int64) {
	if step.Time < earliest && step.UuidTime == 0 && w.Follows(model.KeptUUIDs) {
		step.UuidTime = step.Time
	}
	step.Time = max(step.Time, earliest)
}

// uuidOrder makes uuid7() increase from statement to statement. The clock alone does not: it can stand still, and many
// values of one statement run ahead of it.
type uuidOrder struct {
	// next is the earliest time whose values exceed all earlier ones of the transaction.
	next int64
}

// timeAt returns Step.UuidTime for a new statement.
func (o *uuidOrder) timeAt(now int64) int64 {
	if o.next > now {
		return o.next
	}
	return 0
}

// advance follows the first execution of a statement.
func (o *uuidOrder) advance(w *writer.Writer) {
	if w.Follows(model.KeptUUIDs) {
		o.next = max(o.next, w.Conn.NextUUIDTime())
	}
}
