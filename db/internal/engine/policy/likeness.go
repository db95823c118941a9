package policy

import (
	"fmt"
	"slices"
	"strings"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/sqltext"
)

// Unlike returns those stored tables of the main database that share no column name with the table of a prepared
// DROP TABLE, and that have other rows. They may still be copies with converted values.
func (p *Preparer) Unlike(tables []string) (unlike []string, err error) {
	defer model.Suspend(p.Conn).Resume()
	d := p.newDrop()
	columns, err := d.columnsOf(d.table)
	if err != nil {
		return nil, err
	}
	for _, name := range tables {
		isAlike, err := d.isAlike(storedTable{"main", name}, columns)
		if err != nil {
			return nil, err
		}
		if !isAlike {
			unlike = append(unlike, name)
		}
	}
	return unlike, nil
}

// isAlike reports whether another table has one of the table's columns, or if each of its first rows contains the
// values of one of the table's rows, in any order.
func (d *drop) isAlike(other storedTable, columns []string) (bool, error) {
	theirs, err := d.columnsOf(other)
	if err != nil || slices.ContainsFunc(theirs, func(column string) bool { return slices.Contains(columns, column) }) {
		return true, err
	}
	var values, contained []string
	for _, column := range theirs {
		values = append(values, "c."+sqltext.QuoteName(column))
	}
	list := strings.Join(values, ", ")
	for _, column := range columns[:min(len(columns), comparedColumns)] {
		contained = append(contained, fmt.Sprintf("(t.%s IN (%s) OR t.%[1]s IS NULL)", sqltext.QuoteName(column), list))
	}
	return d.holds(`EXISTS (SELECT 1 FROM %s) AND NOT EXISTS (SELECT 1 FROM (SELECT %s FROM %[1]s AS c LIMIT %[3]d) AS c
		WHERE NOT EXISTS (SELECT 1 FROM %s AS t WHERE %s))`,
		other, list, comparedRows, d.table, strings.Join(contained, " AND "))
}
