package writer

import (
	"fmt"
	"slices"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/sqltext"
)

// At the end of a transaction, this file decides whether a cascade has been part of a rebuild and has lost rows. Old
// logs need each of its guesses permanently, so add none: DESIGN.md has the reason.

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
