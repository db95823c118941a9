package engine

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/rsqld/rsqld/db/sqlite"
)

// SQLite's PRAGMA optimize analyzes the tables that its connection has used, which differ between replicas, in nested
// statements, whose steps are not counted. An entry therefore lets SQLite only choose among all tables, by their sizes and
// statistics, and executes each ANALYZE like a statement of a user.

// The bits of the argument (https://sqlite.org/pragma.html#pragma_optimize).
const (
	optimizeList    = 0x1
	optimizeAnalyze = 0x2
	optimizeLimit   = 0x10
	optimizeAll     = 0x10000

	defaultOptimize = 0xfffe
)

// analysisLimit is the number of rows of each index that SQLite examines with optimizeLimit.
const analysisLimit = 2000

// optimizeMask returns the argument of a PRAGMA optimize. It is 0 if the PRAGMA changes nothing.
func optimizeMask(a sqlite.Action) int64 {
	mask := int64(defaultOptimize)
	if a.HasArg2 {
		digits, isHex := strings.CutPrefix(strings.ToLower(a.Arg2), "0x")
		base := 10
		if isHex {
			base = 16
		}
		var err error
		if mask, err = strconv.ParseInt(digits, base, 32); err != nil {
			return 0 // as in SQLite
		}
	}
	if mask&optimizeList != 0 || mask&optimizeAnalyze == 0 || strings.EqualFold(a.DB, temporarySchema) {
		return 0
	}
	return mask
}

// optimizing returns steps, followed by the work of PRAGMA optimize if that is the prepared statement.
func (w *writer) optimizing(stmt *sqlite.Stmt, steps func() error) func() error {
	mask := w.users.facts.optimize
	if mask == 0 || stmt.IsExplain() != 0 {
		return steps
	}
	return func() error {
		if err := steps(); err != nil {
			return err
		}
		return w.optimize(mask)
	}
}

// optimize analyzes the tables whose statistics are missing or outdated.
func (w *writer) optimize(mask int64) error {
	statements, err := w.dueAnalyses()
	if err != nil {
		return err
	}
	if mask&optimizeLimit != 0 {
		w.conn.SetAnalysisLimit(analysisLimit)
		defer w.conn.SetAnalysisLimit(0)
	}
	for _, text := range statements {
		stmt, _, err := w.conn.Prepare(text)
		if err != nil {
			return err
		}
		err = drain(stmt, func() error { return nil })
		_ = stmt.Finalize() // it returns the error of the last step
		if err != nil {
			return err
		}
	}
	return nil
}

// dueAnalyses returns the ANALYZE statements that SQLite recommends for the tables of users, sorted by name.
func (w *writer) dueAnalyses() ([]string, error) {
	w.meter.counting = false // the steps depend on the internal tables, which depend on the batches
	defer func() { w.meter.counting = true }()
	list := fmt.Sprintf("PRAGMA main.optimize(%d)", optimizeList|optimizeAnalyze|optimizeAll)
	statements, err := queryAll(w.conn, list, func(stmt *sqlite.Stmt) string { return stmt.ColumnText(0) })
	statements = slices.DeleteFunc(statements, func(text string) bool {
		return isInternal(strings.TrimPrefix(text, `ANALYZE "main"."`))
	})
	slices.Sort(statements)
	return statements, err
}
