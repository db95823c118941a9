package engine

import (
	"context"
	"fmt"

	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/db/sqltext"
)

// RepairedBackup is like Backup, but rebuilds indexes that disagree with their tables, and says so in Backup.Warnings. It
// is for past states, in which no one can run REINDEX. On a running node, the table may be what is damaged.
func (e *Engine) RepairedBackup(ctx context.Context, watch func(BackupState)) (*Backup, error) {
	return e.backup(ctx, watch, fullCheck, rebuildIndexes)
}

// indexRepair changes a copy in which a check has found only wrong indexes. It returns warnings about what it has done.
type indexRepair func(conn *sqlite.Conn) (warnings []string, err error)

// rebuildIndexes is an indexRepair. It drops a unique index that the rows violate, because they must not be lost.
func rebuildIndexes(conn *sqlite.Conn) (warnings []string, err error) {
	type index struct{ name, sql string }
	const created = "SELECT name, sql FROM sqlite_schema WHERE type = 'index' AND sql NOT NULL"
	indexes, err := queryAll(conn, created, func(row *sqlite.Stmt) index {
		return index{sqltext.QuoteName(row.ColumnText(0)), row.ColumnText(1)}
	})
	if err != nil {
		return nil, err
	}
	if err := conn.Exec("PRAGMA journal_mode=memory"); err != nil { // a REINDEX that fails must be undone
		return nil, err
	}
	warnings = []string{"some indexes disagreed with their tables, and were rebuilt"}
	for _, i := range indexes {
		err = conn.Exec("REINDEX main." + i.name)
		if sqliteCode(err) == sqlite.CodeConstraint {
			warnings = append(warnings, fmt.Sprintf("a unique index was dropped; correct the rows, and run: %s", i.sql))
			err = conn.Exec("DROP INDEX " + i.name)
		}
		if err != nil {
			return nil, fmt.Errorf("rebuilding the index %s: %w", i.name, err)
		}
	}
	return warnings, nil
}
