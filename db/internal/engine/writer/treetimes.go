package writer

import "github.com/rsqld/rsqld/db/sqlite"

// uuidTimes has, by root page, a time that follows all values of uuid7() that entries have stored in the tree. It may
// be later than necessary, and no result of an entry depends on it. sqlite.AnyTree stands for the entries before Open.
type uuidTimes map[int32]int64

// NoteUUIDs records that an entry stores values of uuid7() before a time in some trees.
func (w *Writer) NoteUUIDs(roots []int32, unixNano int64) {
	for _, root := range roots {
		w.uuidTimes[root] = max(w.uuidTimes[root], unixNano)
	}
}

// UUIDTrees returns the trees in which the statement that has just run may have stored new values of uuid7().
func (w *Writer) UUIDTrees(stmt *sqlite.Stmt) (roots []int32) {
	if w.Conn.NextUUIDTime() == 0 {
		return nil
	}
	return stmt.Filled()
}

// TreesWithUUIDsAfter returns the trees in which entries may have stored a value of uuid7() with a later time.
func (w *Writer) TreesWithUUIDsAfter(unixNano int64) (roots []int32) {
	for root, next := range w.uuidTimes {
		if next > unixNano {
			roots = append(roots, root)
		}
	}
	return roots
}
