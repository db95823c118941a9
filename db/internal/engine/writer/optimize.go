package writer

import (
	"fmt"
	"slices"
	"strings"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/policy"
	"github.com/rsqld/rsqld/db/sqlite"
)

// SQLite's PRAGMA optimize analyzes the tables that its connection has used, which differ between replicas, in nested
// statements, whose steps are not counted. An entry therefore lets SQLite only choose among all tables, by their sizes
// and statistics, and executes each ANALYZE like a statement of a user.

// analysisLimit is the number of rows of each index that SQLite examines with policy.OptimizeLimit.
const analysisLimit = 2000

// optimizing returns steps, followed by the work of PRAGMA optimize if that is the prepared statement.
func (w *Writer) optimizing(stmt *sqlite.Stmt, steps func() error) func() error {
	mask := w.Preparer.Analysis.Optimize
	if mask == 0 || stmt.IsExplain() != 0 {
		return steps
	}
	return func() error {
		if err := steps(); err != nil {
			return err
		}
		return optimize(&w.meter, mask)
	}
}

// optimize analyzes the tables whose statistics are missing or outdated.
func optimize(m *meter, mask int64) error {
	statements, err := dueAnalyses(m)
	if err != nil {
		return err
	}
	if mask&policy.OptimizeLimit != 0 {
		m.conn.SetAnalysisLimit(analysisLimit)
		defer m.conn.SetAnalysisLimit(0)
	}
	for _, text := range statements {
		stmt, _, err := m.conn.Prepare(text)
		if err != nil {
			return err
		}
		err = model.Drain(stmt, func() error { return nil })
		_ = stmt.Finalize() // it returns the error of the last step
		if err != nil {
			return err
		}
	}
	return nil
}

// dueAnalyses returns the ANALYZE statements that SQLite recommends for the tables of users, sorted by name.
func dueAnalyses(m *meter) ([]string, error) {
	m.counting = false // the steps depend on the internal tables, which depend on the batches
	defer func() { m.counting = true }()
	list := fmt.Sprintf("PRAGMA main.optimize(%d)", policy.OptimizeList|policy.OptimizeAnalyze|policy.OptimizeAll)
	statements, err := model.QueryAll(m.conn, list, func(stmt *sqlite.Stmt) string { return stmt.ColumnText(0) })
	statements = slices.DeleteFunc(statements, func(text string) bool {
		return model.IsInternal(strings.TrimPrefix(text, `ANALYZE "main"."`))
	})
	slices.Sort(statements)
	return statements, err
}
