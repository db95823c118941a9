package writer

import (
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/db/sqltext"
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

// LastWrites tells when entries have last filled each tree: at all, and perhaps with new values of uuid7(). The times
// may be too late, and no result of an entry depends on them.
type LastWrites struct{ Any, WithUUIDs TreeTimes }

// WatchWrites returns the LastWrites. Few databases need them, so the recording begins at the first call.
func (w *Writer) WatchWrites() *LastWrites {
	if w.lastWrites == nil {
		w.lastWrites = &LastWrites{TreeTimes{sqlite.AnyTree: w.State.Time}, TreeTimes{sqlite.AnyTree: w.State.Time}}
	}
	return w.lastWrites
}

// noteWrite follows each statement of an entry after WatchWrites.
func (w *Writer) noteWrite(stmt *sqlite.Stmt) {
	roots, next := stmt.Filled(), w.Conn.NextUUIDTime()
	w.lastWrites.Any.Raise(roots, max(w.State.Time, next))
	if sqltext.ParseHead(stmt.SQL()).Inserts() { // its client may have fetched a value in an earlier request
		next = max(w.State.Time, next)
	}
	if next != 0 {
		w.lastWrites.WithUUIDs.Raise(roots, next)
	}
}
