package policy

import (
	"slices"
	"strings"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/sqltext"
)

// Likeness is what another table has in common with a dropped one. Nothing records from where an earlier request has
// filled a table, so a single common value must count as a sign that its rows are copies.
type Likeness int

const (
	SharesColumn Likeness = iota // they have a column of the same name
	SharesValue                  // they have none, but a value
	Unrelated
)

// Likenesses compares stored tables of the main database with the table of a prepared DROP TABLE.
func (p *Preparer) Likenesses(tables []string) (map[string]Likeness, error) {
	defer model.Suspend(p.Conn).Resume()
	d := p.newDrop()
	if _, err := d.findChild(effectiveKeys); err != nil { // for the key
		return nil, err
	}
	columns, err := d.columnsOf(d.table)
	if err != nil {
		return nil, err
	}
	found := make(map[string]Likeness)
	for _, name := range tables {
		other := storedTable{"main", name}
		theirs, err := d.columnsOf(other)
		if err != nil {
			return nil, err
		}
		if found[name], err = d.likeness(other, columns, theirs); err != nil {
			return nil, err
		}
	}
	return found, nil
}

// likeness looks for the values of another table's first rows among the first rows of the table, and all its keys.
func (d *drop) likeness(other storedTable, columns, theirs []string) (Likeness, error) {
	if slices.ContainsFunc(theirs, func(name string) bool { return slices.Contains(columns, name) }) {
		return SharesColumn, nil
	}
	ours, values := quotedColumns(columns), strings.Join(quotedColumns(theirs), ", ")
	key, isAmong := "NULL", " IN ("+values+")"
	if slices.Contains(columns, d.key) {
		key = sqltext.QuoteName(d.key)
	}
	shares, err := d.holds(`EXISTS (SELECT 1 FROM (SELECT %s FROM %s LIMIT %d)
		WHERE EXISTS (SELECT 1 FROM %s WHERE %s)
			OR EXISTS (SELECT 1 FROM (SELECT %s FROM %[4]s LIMIT %[3]d) WHERE %[7]s))`,
		values, other, comparedRows, d.table, key+isAmong, strings.Join(ours, ", "),
		strings.Join(ours, isAmong+" OR ")+isAmong)
	if shares {
		return SharesValue, err
	}
	return Unrelated, err
}

// quotedColumns returns the columns that are compared.
func quotedColumns(names []string) (quoted []string) {
	for _, name := range names[:min(len(names), comparedColumns)] {
		quoted = append(quoted, sqltext.QuoteName(name))
	}
	return quoted
}
