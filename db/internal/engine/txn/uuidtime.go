package txn

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/rsqld/rsqld/db/command/commandpb"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/writer"
	"github.com/rsqld/rsqld/db/sqlite"
)

// Timestamps follow the commits, so a repetition moves all statements of a transaction to one later time. Values of
// uuid7() would lose their order that way, so a step has a separate time for them.
//
// Stored values move behind the last commit, one statement after the other, as long as that changes no result. Once it
// would, the client has seen one, and the transaction keeps all of them. Kept values are like reserved ids: if a larger
// one is committed to their table first, that is a conflict under OrderIDs, or if the transaction traverses a table
// that it fills. Any such table counts, because the client may have copied a value there. See idorder.go.

// uuidTick is at least the time, in nanoseconds, that uuid7() tells apart.
const uuidTick = 250

var (
	// errUUIDsSeen asks for another attempt of a call, which will not move the values.
	errUUIDsSeen = errors.New("moving the values of uuid7() has changed a result")
	errUUIDOrder = fmt.Errorf("%w: the largest uuid7() of a table", ErrConflict)
)

// postpone moves a step to a time, unless its own is later. That does not affect uuid7().
func postpone(w *writer.Writer, step *commandpb.Step, earliest int64) {
	if step.Time < earliest && step.UuidTime == 0 && w.Follows(model.KeptUUIDs) {
		step.UuidTime = step.Time
	}
	step.Time = max(step.Time, earliest)
}

// uuidOrder contains what a transaction knows about the order of its values of uuid7().
type uuidOrder struct {
	// next is the earliest time whose values exceed all earlier ones. The clock alone does not ensure that: it can
	// stand still, and many values of one statement run ahead of it.
	next int64
	// areKept reports that the client has seen a value, and hasRead that a read has generated one.
	areKept, hasRead bool
	// returning contains the writes that have generated values and returned rows.
	returning []Label
	// overtaken has the trees with a committed value that exceeds a kept one of the statement blamed. filled has those
	// that may have received a value.
	overtaken, filled, traversed rootSet
	blamed                       observed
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

// noteRead follows the first execution of a read, and returns the trees in which the client may store its values.
func (o *uuidOrder) noteRead(w *writer.Writer) rootSet {
	if w.Conn.NextUUIDTime() == 0 {
		return nil
	}
	o.areKept, o.hasRead = true, true
	return rootSet{sqlite.AnyTree}
}

// noteUUIDs follows the first execution of a write, and returns the trees in which it may have stored new values.
func (t *Transaction) noteUUIDs(w *writer.Writer, stmt *sqlite.Stmt) rootSet {
	o, roots := &t.uuids, w.UUIDTrees(stmt)
	if roots != nil || o.next != 0 {
		o.filled.add(stmt.Filled()...)
	}
	if roots != nil && stmt.ColumnCount() > 0 && !t.keepsLock {
		o.returning = append(o.returning, t.request.Label)
	}
	return roots
}

// noteCommit tells the writer about the values of reads, which the entry has only as arguments.
func (o *uuidOrder) noteCommit(w *writer.Writer) {
	if o.hasRead {
		w.NoteUUIDs(o.filled, o.next)
	}
}

// checkUUIDOrder returns errUUIDOrder if the transaction may depend on having the largest value, and no longer has.
func (t *Transaction) checkUUIDOrder() error {
	o := &t.uuids
	orderMatters := t.order.followsCommits || o.filled.overlaps(o.traversed)
	if !orderMatters || !o.filled.overlaps(o.overtaken) {
		return nil
	}
	t.blame(o.blamed, true)
	return errUUIDOrder
}

// uuidMove is the move of the values in one repetition.
type uuidMove struct {
	// next is the earliest time for the values of the next write.
	next int64
	// former has the UuidTime that the moved steps had.
	former map[*commandpb.Step]int64
}

// placeUUIDs precedes the repetition of a statement.
func (t *Transaction) placeUUIDs(w *writer.Writer, r observed, m *uuidMove) error {
	switch at := cmp.Or(r.step.UuidTime, r.step.Time); {
	case r.isRead && r.uuidTrees == nil, !w.Follows(model.KeptUUIDs):
	case r.uuidTrees == nil && at < m.next: // a trigger may yet give it some
		r.step.UuidTime = m.next
	case !t.uuids.areKept && at < m.next:
		if m.former == nil {
			m.former = make(map[*commandpb.Step]int64)
		}
		m.former[r.step], r.step.UuidTime = r.step.UuidTime, m.next
	case t.uuids.areKept && t.viewing.call == nil: // only the writer executes entries
		for _, root := range w.TreesWithUUIDsAfter(at) {
			if r.uuidTrees.has(root) {
				t.uuids.overtaken.add(root)
				t.uuids.blamed = r
			}
		}
		return t.checkUUIDOrder()
	}
	return nil
}

// takeBack follows a repetition that has not succeeded.
func (m *uuidMove) takeBack() {
	for step, at := range m.former {
		step.UuidTime = at
	}
}
