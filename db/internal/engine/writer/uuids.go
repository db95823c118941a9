package writer

import (
	"math/bits"

	"github.com/rsqld/rsqld/db/sqlite"
)

// uuidTimes has, for each bit of Stmt.Trees, a time that follows all values of uuid7() that entries have stored there.
// It may be later than necessary, and no result of an entry depends on it.
type uuidTimes [64]int64

// NoteUUIDs records that an entry stores values of uuid7() before a time in some trees.
func (w *Writer) NoteUUIDs(trees uint64, unixNano int64) {
	for ; trees != 0; trees &= trees - 1 {
		i := bits.TrailingZeros64(trees)
		w.uuidTimes[i] = max(w.uuidTimes[i], unixNano)
	}
}

// UUIDTrees returns the trees in which the statement that has just run may have stored new values of uuid7().
func (w *Writer) UUIDTrees(stmt *sqlite.Stmt) uint64 {
	if w.Conn.NextUUIDTime() == 0 {
		return 0
	}
	return stmt.FilledTrees()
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
