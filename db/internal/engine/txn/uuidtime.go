package txn

import (
	"cmp"

	"github.com/rsqld/rsqld/db/command/commandpb"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/writer"
	"github.com/rsqld/rsqld/db/sqlite"
)

// Timestamps follow the commits, so a repetition moves all statements of a transaction to one later time. If uuid7()
// moved with them, its values would lose their order, and each one that the client has received would be a conflict.
// So it keeps the time of the first execution, as random() keeps its seed. A step records that time only if it differs
// from the step's own.
//
// The exception is a write that may build on the newest row of its own table, like the next balance of a ledger. Its
// repetition reads the rows that were committed meanwhile, and no result shows that. With an older key than theirs,
// its update would be lost. So its values move behind the last commit, and with them all later ones.

// uuidTick is at least the time, in nanoseconds, that uuid7() tells apart.
const uuidTick = 250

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
	// followsCommits is set from the first write on whose values move.
	followsCommits bool
}

// timeAt returns Step.UuidTime for a new statement.
func (o *uuidOrder) timeAt(now int64) int64 {
	if o.next > now {
		return o.next
	}
	return 0
}

// advance follows the execution of a statement.
func (o *uuidOrder) advance(w *writer.Writer) {
	if w.Follows(model.KeptUUIDs) {
		o.next = max(o.next, w.Conn.NextUUIDTime())
	}
}

// moves follows the first execution of a write, and reports whether it has values that follow the commits.
func (o *uuidOrder) moves(w *writer.Writer, stmt *sqlite.Stmt) bool {
	if w.Conn.NextUUIDTime() == 0 || !w.Follows(model.KeptUUIDs) {
		return false
	}
	o.followsCommits = o.followsCommits || stmt.TraversesWritten()
	return o.followsCommits
}

// place makes the values of a step follow those so far.
func (o *uuidOrder) place(step *commandpb.Step) {
	if cmp.Or(step.UuidTime, step.Time) < o.next {
		step.UuidTime = o.next
	}
}
