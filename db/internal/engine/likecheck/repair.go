package likecheck

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/db/sqltext"
)

// NeedsRepair reports whether queries could have wrong results. A violated constraint does not cause any.
func (c Conflict) NeedsRepair() bool {
	return c.IndexDiffers || c.IndexUnproven || c.StaleColumn != "" || c.ReliedColumn != ""
}

// Repair computes the indexes and the stored columns of a copy again where they have a conflict. The connection has
// [Options], and no foreign keys. Repair drops a unique index that the rows now violate, because they must not be lost.
// After an error the caller must discard the copy.
func Repair(conn *sqlite.Conn) (warnings []string, err error) {
	conflicts, err := Conflicts(conn)
	conflicts = slices.DeleteFunc(conflicts, func(c Conflict) bool { return !c.NeedsRepair() })
	if err != nil || len(conflicts) == 0 {
		return nil, err
	}
	tables, err := listTables(conn)
	if err != nil {
		return nil, err
	}
	// A CREATE INDEX that fails must be undone. The rows stay what they are, so no trigger may fire.
	if err := conn.Exec("PRAGMA journal_mode=memory; PRAGMA ignore_check_constraints=on"); err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, conn.Exec("PRAGMA ignore_check_constraints=off")) }()
	if err := conn.Config(sqlite.ConfigTriggers, false); err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, conn.Config(sqlite.ConfigTriggers, true)) }()
	for _, c := range conflicts {
		t := tables[slices.IndexFunc(tables, func(t *table) bool { return t.name == c.Table })]
		dropped, err := t.recompute(conn)
		if err != nil {
			return nil, explainFailure(c.Table, err)
		}
		if c.IndexDiffers || c.StaleColumn != "" {
			warnings = append(warnings, fmt.Sprintf("the indexes and stored columns of the table %s were rebuilt, "+
				"because LIKE and GLOB treat its blobs differently in this cluster", sqltext.QuoteName(c.Table)))
		}
		for _, sql := range dropped {
			warnings = append(warnings, "a unique index was dropped, because LIKE or GLOB has another result for blobs in "+
				"this cluster; correct the rows, and run: "+sql)
		}
		if c.StaleColumn == "" && c.ReliedColumn == "" {
			continue
		}
		for _, name := range t.searches {
			if wasStale, err := refreshSearch(conn, name); err != nil {
				return nil, explainFailure(name, err)
			} else if wasStale {
				warnings = append(warnings, fmt.Sprintf("the FTS5 index %s was rebuilt, because LIKE or GLOB has another "+
					"result for blobs in this cluster", sqltext.QuoteName(name)))
			}
		}
	}
	return warnings, nil
}

// refreshSearch rebuilds an FTS5 table if it differs from its external content.
func refreshSearch(conn *sqlite.Conn, name string) (wasStale bool, err error) {
	command := fmt.Sprintf("INSERT INTO main.%[1]s(%[1]s, rank) VALUES ", sqltext.QuoteName(name))
	if err := conn.Exec(command + "('integrity-check', 1)"); model.SQLiteCode(err) != sqlite.CodeCorrupt {
		return false, err
	}
	return true, conn.Exec(command + "('rebuild', NULL)")
}

// recompute returns the definitions of the unique indexes that it could not create again.
func (t *table) recompute(conn *sqlite.Conn) (dropped []string, err error) {
	type index struct{ name, sql string }
	const created = `SELECT s.name, s.sql FROM builtin.pragma_index_list(?1, 'main') AS i JOIN main.sqlite_schema AS s
		ON s.type = 'index' AND s.name = i.name WHERE i."unique" AND s.sql NOTNULL ORDER BY s.rowid`
	unique, err := model.QueryAll(conn, created, func(row *sqlite.Stmt) index {
		return index{row.ColumnText(0), row.ColumnText(1)}
	}, t.name)
	if err != nil {
		return nil, err
	}
	var steps []string
	for _, x := range unique {
		steps = append(steps, "DROP INDEX main."+sqltext.QuoteName(x.name))
	}
	steps = append(steps, "REINDEX "+t.quoted()) // the UPDATE must find the entries that it replaces
	if t.stored != nil {
		// SQLite maintains the indexes of the generated columns that depend on an assigned one. OR ABORT overrides an
		// ON CONFLICT REPLACE, which would delete rows.
		steps = append(steps, fmt.Sprintf("UPDATE OR ABORT %s NOT INDEXED SET %s WHERE %s", t.quoted(),
			strings.Join(eachColumn("%[1]s = %[1]s", t.plain), ", "), strings.Join(t.staleTests(), " OR ")))
	}
	if err := conn.Exec(strings.Join(steps, ";")); err != nil {
		return nil, err
	}
	for _, x := range unique {
		if err := conn.Exec(x.sql); model.SQLiteCode(err) == sqlite.CodeConstraint {
			dropped = append(dropped, x.sql)
		} else if err != nil {
			return nil, err
		}
	}
	return dropped, nil
}

// explainFailure adds the way out for rows that violate a UNIQUE or a NOT NULL of a generated column, which no statement
// can remove.
func explainFailure(table string, err error) error {
	if model.SQLiteCode(err) != sqlite.CodeConstraint {
		return fmt.Errorf("computing the table %s again: %w", sqltext.QuoteName(table), err)
	}
	return fmt.Errorf("%w: the rows of the table %s violate a constraint with the results that LIKE or GLOB has for their "+
		"blobs in this cluster: %v; correct these rows in a copy of the file. Or restore it in a new cluster after "+
		"`rsqld upgrade --back`, where LIKE has the other meaning, correct the rows there, and take a backup",
		model.ErrNotRestorable, sqltext.QuoteName(table), err)
}
