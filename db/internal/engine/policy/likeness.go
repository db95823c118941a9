package policy

import (
	"fmt"
	"slices"
	"strings"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/sqltext"
)

// Unlike returns those stored tables of the main database that share no column name with the table of a prepared
// DROP TABLE, and that are no literal copy of it. They may still be copies with converted values.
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

// isAlike reports whether another table has one of the table's columns, or as many rows with the same first ones.
func (d *drop) isAlike(other storedTable, columns []string) (bool, error) {
	theirs, err := d.columnsOf(other)
	sharesColumn := slices.ContainsFunc(theirs, func(column string) bool { return slices.Contains(columns, column) })
	if err != nil || sharesColumn || len(theirs) != len(columns) {
		return sharesColumn, err
	}
	return d.holds("NOT EXISTS (%s EXCEPT %s) AND (SELECT count(*) FROM %s) = (SELECT count(*) FROM %s)",
		firstRows(d.table, columns), firstRows(other, theirs), d.table, other)
}

func firstRows(t storedTable, columns []string) string {
	var names []string
	for _, column := range columns {
		names = append(names, sqltext.QuoteName(column))
	}
	return fmt.Sprintf("SELECT * FROM (SELECT %s FROM %s LIMIT %d)", strings.Join(names, ", "), t, comparedRows)
}
