package writer

import (
	"fmt"
	"slices"
	"strings"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/db/sqltext"
)

// Only entries of the execution versions 7 to 10 need this file, so nothing in it may change. At the end of a
// transaction, these versions guess whether a DROP TABLE was part of a rebuild. If it has deleted or changed child
// rows, they roll the transaction back. migration.go has the present rule.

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

// noteHistory records a statement that has succeeded, for checkCascades.
func (w *Writer) noteHistory(sql string) {
	if !w.Follows(model.PlainDrops) {
		w.migration.history = append(w.migration.history, sql)
	}
}

// tracedCascade is a cascade with its tables in a lineage.
type tracedCascade struct {
	cascade
	dropped *tracedTable
	// changed has the order of children, and so has backups: the tables that had received their rows before.
	changed []*tracedTable
	backups [][]*tracedTable
}

// checkCascades returns an error if a cascade has turned out to be part of a rebuild.
func (w *Writer) checkCascades() error {
	cascades := w.migration.cascades
	if len(cascades) == 0 {
		return nil
	}
	l := newLineage()
	for _, view := range cascades[0].views {
		l.add(view, 0)
	}
	var done []tracedCascade
	for i, sql := range w.migration.history {
		if len(cascades) > 0 && cascades[0].position == i {
			done, cascades = append(done, cascades[0].trace(l)), cascades[1:]
		}
		l.add(sql, i+1)
	}
	for _, c := range done {
		if err := w.checkCascade(l, c); err != nil {
			return err
		}
	}
	return nil
}

// trace finds the tables of the cascade in a lineage of the statements before it.
func (c cascade) trace(l *lineage) tracedCascade {
	t := tracedCascade{cascade: c, dropped: traced(l.main, c.table)}
	for _, child := range c.children {
		t.changed = append(t.changed, traced(l.main, child.name))
		t.backups = append(t.backups, l.copiesOf(traced(l.main, child.name)))
	}
	if c.lookalike != "" {
		traced(l.main, c.lookalike).sources[t.dropped] = true
	}
	return t
}

// isCopiedInto reports whether rows of the dropped table have reached a table with these origins.
//
// The statements do not show a copy that an earlier request has made, or one that has passed through the client. So any
// table counts that has existed beside the dropped one and has then been renamed to it. Only a session that has asked
// for foreign keys can put a table of its transaction in place, and keep the actions. In other sessions, any newer
// table of an earlier request counts too, except those with some names.
func (c tracedCascade) isCopiedInto(origins map[*tracedTable]bool, except []string) bool {
	wasDropped := func(name string) bool { return slices.Contains(c.dropped.names, name) }
	for t := range origins {
		mayBeCopy := t.created == 0 || t.created <= c.position && c.byDefault
		mayBeBackup := t.created == 0 && c.byDefault && slices.Contains(c.newer, t.name()) &&
			!slices.Contains(except, t.name())
		if t == c.dropped || mayBeBackup || mayBeCopy && slices.ContainsFunc(t.names[1:], wasDropped) {
			return true
		}
	}
	return false
}

// checkCascade checks each table that may have taken the place of the dropped one: by getting its name, or as a new
// parent of a changed table.
func (w *Writer) checkCascade(l *lineage, c tracedCascade) error {
	if successor := l.heir(c.dropped); successor != nil {
		return w.checkSuccessor(l, c, successor)
	}
	for i, child := range c.children {
		parents, err := w.finalParents(l, c.changed[i], c.position)
		if err != nil {
			return err
		}
		for _, name := range parents {
			parent := l.main[name]
			if parent == nil || slices.Contains(child.parents, name) ||
				slices.Contains(child.parents, parent.names[0]) {
				continue
			}
			if err := w.checkSuccessor(l, c, parent); err != nil {
				return err
			}
		}
	}
	return nil
}

// finalParents returns the tables to which a child refers at the end of the transaction. If its name is gone, the
// tables that have received its rows after the statement at a position stand for it.
func (w *Writer) finalParents(l *lineage, child *tracedTable, position int) (parents []string, err error) {
	if heir := l.heir(child); heir != nil {
		return w.definitionTexts(parentsOf, heir.name())
	}
	if !w.Follows(model.WidenedRebuilds) {
		return nil, nil
	}
	holders, _ := l.holdersOf(child, position)
	for _, holder := range holders {
		names, err := w.definitionTexts(parentsOf, holder.name())
		if err != nil {
			return nil, err
		}
		parents = append(parents, names...)
	}
	return parents, nil
}

// succession is a cascade with a table that has taken the place of the dropped one.
type succession struct {
	tracedCascade
	lineage   *lineage
	successor *tracedTable
	// origins and isFilled describe the successor.
	origins  map[*tracedTable]bool
	isFilled bool
	// isNarrowed reports whether the rule NarrowedRebuilds applies.
	isNarrowed bool
}

// checkSuccessor returns an error if a table is a copy of the dropped one, and referring rows are lost.
func (w *Writer) checkSuccessor(l *lineage, c tracedCascade, successor *tracedTable) error {
	origins := successor.origins()
	if !c.isCopiedInto(origins, nil) {
		return nil
	}
	filled, err := w.hasRows(successor.name())
	if err != nil {
		return err
	}
	s := succession{c, l, successor, origins, filled, w.Follows(model.NarrowedRebuilds)}
	for i, child := range c.children {
		lost, err := w.hasLostRows(s, i)
		if err != nil {
			return err
		}
		if lost {
			return foreignKeyError(fmt.Sprintf(": DROP TABLE %s has deleted or changed %d referring rows of %s, "+
				"although a copy has taken its place, so the transaction was rolled back; to keep these rows, run "+
				"PRAGMA foreign_keys=off on the same connection and before BEGIN; if they should change, run "+
				"DELETE FROM %[1]s before the DROP TABLE",
				sqltext.QuoteName(c.table), child.changed(), sqltext.QuoteName(child.name)))
		}
	}
	return nil
}

// hasLostRows reports whether the transaction has neither restored nor discarded the rows of the child i.
func (w *Writer) hasLostRows(s succession, i int) (bool, error) {
	heir := s.heirOf(i)
	if heir != nil && s.isReloaded(i) {
		if isFilled, err := w.hasRows(heir.name()); isFilled || err != nil {
			return false, err
		}
	}
	if s.isNarrowed && s.isFilled && (heir == nil || heir == s.successor) {
		// A program that has copied the child before it drops or empties it wants the rows.
		holders, isRewritten := s.lineage.holdersOf(s.changed[i], s.position)
		if len(holders) > 0 {
			return w.allLackRows(s, i, s.restored(i, holders, isRewritten))
		}
	}
	if heir == nil {
		return false, nil
	}
	return w.allLackRows(s, i, []*tracedTable{heir})
}

// allLackRows reports whether none of some tables has got the rows of the child i back.
func (w *Writer) allLackRows(s succession, i int, tables []*tracedTable) (bool, error) {
	for _, t := range tables {
		now, err := w.measureChild(t.name())
		if err != nil || s.children[i].isWrittenAgain(now, s.usesBackup(i, t)) {
			return false, err
		}
	}
	return true, nil
}

// restored returns the tables that may have the lost rows of the child i, although it was copied after the cascade:
// they have used a backup, or the child was written before it was copied. The rows of an older table prove nothing.
func (s succession) restored(i int, holders []*tracedTable, isRewritten bool) (tables []*tracedTable) {
	for _, t := range holders {
		if s.usesBackup(i, t) || isRewritten && (t.created > 0 || t == s.changed[i]) {
			tables = append(tables, t)
		}
	}
	if t := s.lineage.heir(s.changed[i]); t != nil && s.usesBackup(i, t) {
		tables = append(tables, t)
	}
	return tables
}

// heirOf returns the table that continues the child i, or nil if it was dropped or emptied, or has no parents left.
func (s succession) heirOf(i int) *tracedTable {
	heir := s.lineage.heir(s.changed[i])
	if heir != nil && !heir.origins()[s.changed[i]] { // it was dropped, and created again without its rows
		heir = nil
	}
	if heir == nil && s.origins[s.changed[i]] { // the copy has referred to its original
		heir = s.successor
	}
	if heir == nil || heir.emptied > s.position || !s.isFilled && heir != s.successor {
		return nil
	}
	return heir
}

// usesBackup reports whether a table has received rows that were copied from the child i before the cascade. The
// successor and the copies that have led to it hold parents, even if their statements have read the child.
func (s succession) usesBackup(i int, heir *tracedTable) bool {
	mayBeBackup := func(t *tracedTable) bool {
		holdsParents := t == s.successor || s.origins[t] && t != heir && t.sources[s.dropped]
		return !s.isNarrowed || heir == s.successor || !holdsParents
	}
	sources := reach(map[*tracedTable]bool{heir: true}, mayBeBackup)
	return slices.ContainsFunc(s.backups[i], func(t *tracedTable) bool { return sources[t] && mayBeBackup(t) })
}

// isReloaded reports whether the successor and the child i are filled from staging tables with other column names.
// A reload often brings the same keys, with any number of referring rows.
func (s succession) isReloaded(i int) bool {
	if s.isCopiedInto(s.origins, s.unlike) {
		return false
	}
	for _, w := range s.lineage.writes {
		if w.number <= s.position || w.target != s.changed[i] || !w.verb.Is("insert", "replace") {
			continue
		}
		for t := range w.sources {
			if t.created == 0 && slices.Contains(s.newer, t.name()) {
				return true
			}
		}
	}
	return false
}
