package writer

import (
	"fmt"
	"slices"
	"strings"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/db/sqltext"
)

// A cascade is a DROP TABLE whose ON DELETE actions have deleted or changed referring rows. If a copy then takes the
// place of the table, the parents of these rows live on, and nobody has meant to lose them.
type cascade struct {
	// table is the folded name of the table, and lookalike that of one which resembled a copy, or "".
	table, lookalike string
	// position is the number of statements before it.
	position int
	// byDefault reports that the session has not asked for foreign keys.
	byDefault bool
	// views contains the definitions of the views, through which rows may have been copied.
	views []string
	// newer contains the folded names of the tables that were created after it, and that its actions do not reach.
	newer []string
	// unlike contains the newer tables that have neither a column name of it nor its rows.
	unlike   []string
	children []changedChild
}

// changedChild is a table before and after a cascade.
type changedChild struct {
	name          string
	before, after childSize
	// parents contains the folded names of the tables to which it has referred.
	parents []string
}

// childSize measures what actions can take from a table.
type childSize struct {
	rows int64
	// references counts, for each foreign key, the rows in which it is neither NULL nor reset to its default.
	references int64
	keys       int
}

// changed returns the number of deleted rows, or else that of the changed references.
func (c changedChild) changed() int64 {
	if c.after.rows < c.before.rows {
		return c.before.rows - c.after.rows
	}
	return c.before.references - c.after.references
}

// isWrittenAgain reports whether the table has got its rows or references back, or has given up the key. A part of them
// suffices only if it was selected from a backup: a few new rows do not show that the program expects the loss.
func (c changedChild) isWrittenAgain(now childSize, usesBackup bool) bool {
	if c.after.rows < c.before.rows {
		return now.rows >= c.before.rows || usesBackup && now.rows > c.after.rows
	}
	return now.references >= c.before.references || usesBackup && now.references > c.after.references ||
		now.keys < c.after.keys
}

// parentsOf returns the tables to which the table ?1 refers.
const parentsOf = `SELECT DISTINCT lower("table") FROM builtin.pragma_foreign_key_list(?1, 'main') ORDER BY 1`

// newerTables returns the tables that were created after the table ?1.
const newerTables = `SELECT lower(name) FROM main.sqlite_schema WHERE type = 'table'
	AND rowid > (SELECT rowid FROM main.sqlite_schema WHERE type = 'table' AND lower(name) = ?1)`

// reachedTables returns the other tables that actions can change when rows of the table ?1 are deleted.
const reachedTables = `WITH RECURSIVE actions(child, parent) AS MATERIALIZED (
		SELECT lower(s.name), lower(k."table")
		FROM main.sqlite_schema AS s CROSS JOIN builtin.pragma_foreign_key_list(s.name, 'main') AS k
		WHERE s.type = 'table' AND instr(lower(s.sql), 'references')
			AND (k.on_delete NOT IN ('NO ACTION', 'RESTRICT') OR k.on_update NOT IN ('NO ACTION', 'RESTRICT'))
	), reached(name) AS (SELECT ?1 UNION SELECT child FROM actions JOIN reached ON parent = name)
	SELECT name FROM reached WHERE name <> ?1 ORDER BY name`

// beginCascade measures the tables that the prepared statement may change. It returns nil unless that is a DROP TABLE
// with actions.
func (w *Writer) beginCascade() (*cascade, error) {
	p := w.Preparer
	table := p.Analysis.DroppedTable()
	if table == "" || p.Analysis.Rebuilt != "" {
		return nil, nil
	}
	if filled, err := w.hasRows(table); err != nil || !filled {
		return nil, err
	}
	children, err := w.definitionTexts(reachedTables, table)
	if err != nil || children == nil {
		return nil, err
	}
	c := &cascade{table: table, position: len(w.migration.history), byDefault: p.HasKeysByDefault()}
	for _, name := range children {
		size, err := w.measureChild(name)
		if err != nil {
			return nil, err
		}
		parents, err := w.definitionTexts(parentsOf, name)
		if err != nil {
			return nil, err
		}
		c.children = append(c.children, changedChild{name: name, before: size, parents: parents})
	}
	if c.newer, err = w.definitionTexts(newerTables, table); err != nil {
		return nil, err
	}
	c.newer = slices.DeleteFunc(c.newer, func(name string) bool { return slices.Contains(children, name) })
	if c.byDefault && !w.migration.isAlone && w.Follows(model.NarrowedRebuilds) {
		if c.unlike, err = w.unlikeNewer(table); err != nil {
			return nil, err
		}
	}
	if len(w.migration.cascades) == 0 {
		c.views, err = w.definitionTexts("SELECT sql FROM main.sqlite_schema WHERE type = 'view' ORDER BY name")
	}
	if err == nil {
		c.lookalike, err = p.Lookalike()
	}
	return c, err
}

// unlikeNewer returns the newer stored tables of users that do not resemble one that is about to be dropped.
func (w *Writer) unlikeNewer(table string) ([]string, error) {
	stored, err := w.definitionTexts(newerTables+" AND rootpage AND substr(name, 1, 7) <> 'sqlite_'", table)
	if err != nil {
		return nil, err
	}
	return w.Preparer.Unlike(slices.DeleteFunc(stored, model.IsInternal))
}

// endCascade follows the DROP TABLE, and records it if it has changed rows.
func (w *Writer) endCascade(c cascade) (err error) {
	for i, child := range c.children {
		c.children[i].after, err = w.measureChild(child.name)
		if err != nil {
			return err
		}
	}
	c.children = slices.DeleteFunc(c.children, func(child changedChild) bool { return child.changed() <= 0 })
	if len(c.children) > 0 {
		w.migration.cascades = append(w.migration.cascades, c)
	}
	return nil
}

// isStored reports whether the main database has a table with a folded name that is not virtual.
func (w *Writer) isStored(table string) (bool, error) {
	found, err := w.definitionTexts(
		"SELECT name FROM main.sqlite_schema WHERE type = 'table' AND rootpage AND lower(name) = ?1", table)
	return found != nil, err
}

func (w *Writer) hasRows(table string) (bool, error) {
	if stored, err := w.isStored(table); err != nil || !stored {
		return false, err
	}
	n, err := w.count("SELECT EXISTS (SELECT 1 FROM main." + sqltext.QuoteName(table) + ")")
	return n != 0, err
}

func (w *Writer) measureChild(table string) (size childSize, err error) {
	if stored, err := w.isStored(table); err != nil || !stored {
		return size, err
	}
	var conditions []string
	const columns = `SELECT k.seq, k."from", coalesce(iif(k.on_delete = 'SET DEFAULT', c.dflt_value, NULL), 'NULL')
		FROM builtin.pragma_foreign_key_list(?1, 'main') AS k
		JOIN builtin.pragma_table_xinfo(?1, 'main') AS c ON c.name = k."from" ORDER BY k.id, k.seq`
	err = w.Preparer.QueryDefinitions(columns, func(row *sqlite.Stmt) error {
		if row.ColumnInt64(0) == 0 {
			conditions = append(conditions, "0")
		}
		conditions[len(conditions)-1] += fmt.Sprintf(" OR %s NOT NULL AND %[1]s IS NOT (%s\n)",
			sqltext.QuoteName(row.ColumnText(1)), defaultExpression(row.ColumnText(2)))
		return nil
	}, table)
	all := "SELECT count(*) FROM main." + sqltext.QuoteName(table)
	if err == nil {
		size.rows, err = w.count(all)
	}
	for ; err == nil && size.keys < len(conditions); size.keys++ {
		var n int64
		n, err = w.count(all + " WHERE " + conditions[size.keys])
		size.references += n
	}
	return size, err
}

// defaultExpression returns the default of a column as an expression. After DEFAULT, a single name is a text.
func defaultExpression(declared string) string {
	t := sqltext.First(declared)
	if name, isName := t.Name(); isName && t.Text == declared && !t.Is("null", "true", "false") {
		return "'" + strings.ReplaceAll(name, "'", "''") + "'"
	}
	return declared
}

// definitionTexts returns the first column of an internal query on the schema.
func (w *Writer) definitionTexts(query string, args ...any) (texts []string, err error) {
	err = w.Preparer.QueryDefinitions(query, func(row *sqlite.Stmt) error {
		texts = append(texts, row.ColumnText(0))
		return nil
	}, args...)
	return texts, err
}
