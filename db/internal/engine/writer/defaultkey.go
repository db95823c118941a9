package writer

import (
	"fmt"
	"slices"

	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/db/sqltext"
)

// LeavesKeyToDefaults reports whether a statement is an INSERT with VALUES that names no column of the primary key.
// With triggers the result is false, because those may choose keys. stmt is text after its compilation.
func (w *Writer) LeavesKeyToDefaults(stmt *sqlite.Stmt, text string) (bool, error) {
	in := sqltext.ParseInsert(text)
	if in == nil || in.Columns == nil && !in.DefaultValues() || stmt.HasTriggers() || w.Conn.HasTemporary() {
		return false, nil
	}
	const key = "SELECT name FROM builtin.pragma_table_xinfo(?1, 'main') WHERE pk"
	hasKey, namesKey := false, false
	err := w.Preparer.QueryDefinitions(key, func(row *sqlite.Stmt) error {
		name := sqltext.FoldName(row.ColumnText(0))
		isNamed := slices.ContainsFunc(in.Columns, func(column string) bool { return sqltext.FoldName(column) == name })
		hasKey, namesKey = true, namesKey || isNamed
		return nil
	}, in.Table)
	if err != nil {
		return false, fmt.Errorf("reading the key of the table %q: %w", in.Table, err)
	}
	return hasKey && !namesKey, nil
}
