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
