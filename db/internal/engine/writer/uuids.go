package writer

import "github.com/rsqld/rsqld/db/sqlite"

// uuidTimes has, for each bit of Stmt.Trees, a time that follows all values of uuid7() that entries have stored there.
// It may be later than necessary, and no result of an entry depends on it.
type uuidTimes [64]int64

func (u *uuidTimes) raise(trees uint64, unixNano int64) {
	for i := range u {
		if trees>>i&1 != 0 {
			u[i] = max(u[i], unixNano)
		}
	}
}

// UUIDTrees returns the trees in which the statement that has just run may have stored new values of uuid7().
func (w *Writer) UUIDTrees(stmt *sqlite.Stmt) uint64 {
	if w.Conn.NextUUIDTime() == 0 {
		return 0
	}
	return stmt.FilledTrees()
}

// noteUUIDs follows each statement of an entry.
func (w *Writer) noteUUIDs(stmt *sqlite.Stmt) {
	if trees := w.UUIDTrees(stmt); trees != 0 {
		w.uuidTimes.raise(trees, w.Conn.NextUUIDTime())
	}
}

// TreesWithUUIDsAfter returns the trees in which entries may have stored a value of uuid7() with a later time.
func (w *Writer) TreesWithUUIDsAfter(unixNano int64) (trees uint64) {
	for i, next := range w.uuidTimes {
		if next > unixNano {
			trees |= 1 << i
		}
	}
	return trees
}
