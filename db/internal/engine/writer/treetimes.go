package writer

import "github.com/rsqld/rsqld/db/sqlite"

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

// noteWrite follows each statement of an entry after WatchWrites. Its values of uuid7() can run ahead of the clock.
func (w *Writer) noteWrite(stmt *sqlite.Stmt) {
	w.lastWrites.Raise(stmt.Filled(), max(w.State.Time, w.Conn.NextUUIDTime()))
}
