package restorefile

import (
	"fmt"

	"github.com/rsqld/rsqld/db/internal/engine/indexcheck"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/db/sqltext"
)

// computedIndexes selects the indexes that depend on an expression: in a key, in a virtual column or after WHERE.
const computedIndexes = `SELECT t.name, i.name FROM sqlite_schema t, builtin.pragma_index_list(t.name) i
	WHERE t.type = 'table' AND t.rootpage > 0 AND (i.partial OR EXISTS (
		SELECT 1 FROM builtin.pragma_index_xinfo(i.name) k
		WHERE k.cid = -2 OR k.cid IN (SELECT cid FROM builtin.pragma_table_xinfo(t.name) WHERE hidden = 2)))`

// rebuildStale rebuilds the indexes for whose expressions another SQLite may have computed other results
// (sqlite.org/staleexpridx.html). It leaves the others alone, because a difference in them is damage.
func (r *Restorable) rebuildStale(conn *sqlite.Conn) error {
	computed := make(map[string][]string)
	err := model.Query(conn, computedIndexes, func(row *sqlite.Stmt) error {
		table := row.ColumnText(0)
		computed[table] = append(computed[table], row.ColumnText(1))
		return nil
	})
	if err != nil || len(computed) == 0 {
		return err
	}
	doubts, err := indexcheck.Doubts(conn, func(table string) bool { return computed[table] != nil })
	if err != nil {
		return err
	}
	for _, d := range doubts {
		for _, index := range computed[d.Table] {
			err := conn.Exec("REINDEX main." + sqltext.QuoteName(index))
			switch code := model.SQLiteCode(err); {
			case code == sqlite.CodeConstraint:
				return fmt.Errorf("the unique index %q has equal keys as this SQLite computes them: "+
					"correct the rows, or drop the index: %w", index, err)
			case code == sqlite.CodeError: // the leader decides whether the old entries will do
				r.warn("the index %q cannot be rebuilt: %v", index, err)
			case err != nil:
				return fmt.Errorf("rebuilding the index %q: %w", index, err)
			case d.Differs:
				r.warn("the index %q is rebuilt, because the indexes of its table differ from what this SQLite "+
					"computes for the rows", index)
			}
		}
	}
	return nil
}
