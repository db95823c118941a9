package engine

import (
	"github.com/rsqld/rsqld/db/internal/vector"
	"github.com/rsqld/rsqld/db/sqlite"
)

// checkVectorIndex refuses a CREATE INDEX that looks like a vector index and would not search as its author expects.
func (w *writer) checkVectorIndex(stmt *sqlite.Stmt) error {
	if !w.users.facts.createsIndex || stmt.IsExplain() != 0 || !w.follows(checkedVectorIndexes) {
		return nil
	}
	if err := vector.CheckIndex(stmt.SQL()); err != nil {
		return &PolicyError{"this vector index", err.Error()}
	}
	return nil
}

// checkKeptVectors checks the copied vectors of a statement that has failed with err, because a trigger can copy rows
// before RAISE(FAIL). A wrong one becomes the breach of the entry, which then keeps nothing.
func (w *writer) checkKeptVectors(stmt *sqlite.Stmt, err error) {
	if !w.follows(checkedVectorIndexes) || w.meter.breach != nil || !deterministic(err) || w.conn.Autocommit() ||
		!w.mayLeaveChanges(stmt, err) {
		return
	}
	if err := stmt.CheckCopiedVectors(); err != nil {
		w.meter.fail(err)
	}
}
