package txn

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/rsqld/rsqld/db/command/commandpb"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/writer"
	"github.com/rsqld/rsqld/db/sqlite"
)

// Timestamps follow the commits, so a repetition moves all statements of a transaction to one later time. Values of
// uuid7() would lose their order that way, so a step has a separate time for them.
//
// Stored values move behind the last commit, one statement after the other, as long as that changes no result. Once it
// would, the client has seen one, and the transaction keeps all of them. Kept values are like reserved ids (see
// idorder.go). Clients and statements can copy values, so each table that a transaction fills from its first value on
// may contain them. Likewise, any later write to such a table may store a larger value. If that write is committed
// first, two cases are conflicts:
//
//   - The table may have a kept value in its key. A client that polls by that key would miss the row.
//   - The transaction traverses the table.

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
	// areKept reports that the client has seen a value.
	areKept bool
	// filled has the trees that may have received a value, and copied those that may have that of an earlier statement
	// in their key.
	filled, copied, traversed rootSet
	// changed has the trees that entries have filled since the first kept value. isOvertaken reports that a write had
	// generated a kept value for one of them.
	changed     rootSet
	isOvertaken bool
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

// hasNewUUIDs follows a statement's first execution, and reports whether it has generated values that can be kept.
func (t *Transaction) hasNewUUIDs(w *writer.Writer) bool {
	if w.Conn.NextUUIDTime() == 0 || !w.Follows(model.KeptUUIDs) {
		return false
	}
	if t.viewing.call == nil {
		w.WatchWrites()
		t.m.watchesWrites.Store(true)
	}
	return true
}

// uuidTreesOfRead returns the trees in which the client may store the values of a read.
func (t *Transaction) uuidTreesOfRead(w *writer.Writer) rootSet {
	if !t.hasNewUUIDs(w) {
		return nil
	}
	t.uuids.areKept = true
	return rootSet{sqlite.AnyTree}
}

// noteUUIDsOfWrite follows the first execution of a write, and sets its uuidTrees.
func (t *Transaction) noteUUIDsOfWrite(w *writer.Writer, stmt *sqlite.Stmt, r *observed) error {
	o, hasNew := &t.uuids, t.hasNewUUIDs(w)
	if !hasNew && o.next == 0 {
		return nil
	}
	roots := stmt.Filled()
	o.filled.add(roots...)
	if hasNew {
		r.uuidTrees = roots
	}
	mayBeOvertaken := !t.keepsLock || o.changed.overlaps(roots)
	if o.next == 0 || !mayBeOvertaken {
		return nil
	}
	// A row with a new key of its own, as in an audit table, has earlier values only as references.
	hasOwnKey, err := w.LeavesKeyToDefaults(stmt, r.step.GetStatement().Sql)
	if !hasOwnKey {
		o.copied.add(roots...)
	}
	return err
}

// noteCommit tells the writer about the values that the transaction may have copied. Its entry has those only as
// arguments, and they can be ahead of its time.
func (o *uuidOrder) noteCommit(w *writer.Writer) {
	if o.next != 0 {
		w.WatchWrites().Raise(o.filled, o.next)
	}
}

// check returns errUUIDOrder if the transaction may depend on having the largest value, and no longer has. It blames no
// statement: the turns or the lock that follow a conflict over ids would delay writers whose values can still move.
func (o *uuidOrder) check() error {
	isSeen := func(root int32) bool { return o.changed.has(root) && o.traversed.has(root) }
	if o.isOvertaken || o.copied.overlaps(o.changed) || slices.ContainsFunc(o.filled, isSeen) {
		return errUUIDOrder
	}
	return nil
}

// uuidMove is the move of the values in one repetition.
type uuidMove struct {
	// next is the earliest time for the values of the next write.
	next int64
	// former has the UuidTime that the moved steps had.
	former map[*commandpb.Step]int64
}

// placeUUIDs precedes the repetition of a statement.
func (t *Transaction) placeUUIDs(w *writer.Writer, r observed, m *uuidMove) {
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
		t.uuids.noteLaterWrites(w.WatchWrites(), r, at)
	}
}

// noteLaterWrites notes the entries that follow the kept values of a statement.
func (o *uuidOrder) noteLaterWrites(last writer.TreeTimes, r observed, at int64) {
	changed := last.After(at)
	o.isOvertaken = o.isOvertaken || !r.isRead && r.uuidTrees.overlaps(changed)
	o.changed.add(changed...)
}

// takeBack follows a repetition that has not succeeded.
func (m *uuidMove) takeBack() {
	for step, at := range m.former {
		step.UuidTime = at
	}
}
