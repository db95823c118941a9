package writer

import (
	"time"

	"github.com/rsqld/rsqld/db/sqlite"
)

// TreeTimes has a time for each table and index, by its root page. That of sqlite.AnyTree applies to all.
type TreeTimes map[int32]int64

// Raise gives some trees at least a time.
func (t TreeTimes) Raise(roots []int32, unixNano int64) {
	for _, root := range roots {
		t[root] = max(t[root], unixNano)
	}
}

// After returns the trees with a later time.
func (t TreeTimes) After(unixNano int64) (roots []int32) {
	for root, at := range t {
		if at > unixNano {
			roots = append(roots, root)
		}
	}
	return roots
}

// WatchWrites returns when entries have last filled each tree. The times may be too late, and no result of an entry
// depends on them. Few databases need them, so the recording begins at the first call.
func (w *Writer) WatchWrites() TreeTimes {
	if w.lastWrites == nil {
		w.lastWrites = TreeTimes{sqlite.AnyTree: w.State.Time}
	}
	return w.lastWrites
}

// UUIDHorizon returns a time whose values of uuid7() exceed those of all entries that this writer has executed, or 0.
// The time of the last entry is not enough, because each value of a statement is one tick after the one before. No
// result of an entry depends on it.
func (w *Writer) UUIDHorizon() int64 {
	const maxLead = int64(time.Minute) // a later time comes from a clock that has been set back since
	if w.uuidHorizon > w.State.Time+maxLead {
		return 0
	}
	return w.uuidHorizon
}

// NoteUUIDs records that an entry fills some trees with values of uuid7() from before a time.
func (w *Writer) NoteUUIDs(roots []int32, next int64) {
	w.uuidHorizon = max(w.UUIDHorizon(), next)
	w.WatchWrites().Raise(roots, next)
}

// noteWrite records the time of a statement of an entry. Its values of uuid7() can run ahead of the clock.
func (w *Writer) noteWrite(stmt *sqlite.Stmt) {
	next := w.Conn.NextUUIDTime()
	w.uuidHorizon = max(w.UUIDHorizon(), next)
	if w.lastWrites != nil {
		w.lastWrites.Raise(stmt.Filled(), max(w.State.Time, next))
	}
}
