package policy

import (
	"slices"

	"github.com/rsqld/rsqld/db/internal/engine/model"
)

// Unlike returns those stored tables of the main database that share no column name with the table of a prepared
// DROP TABLE. Their values prove nothing, because a copy can convert all of them.
func (p *Preparer) Unlike(tables []string) (unlike []string, err error) {
	defer model.Suspend(p.Conn).Resume()
	d := p.newDrop()
	columns, err := d.columnsOf(d.table)
	if err != nil {
		return nil, err
	}
	for _, name := range tables {
		theirs, err := d.columnsOf(storedTable{"main", name})
		if err != nil {
			return nil, err
		}
		if !slices.ContainsFunc(theirs, func(column string) bool { return slices.Contains(columns, column) }) {
			unlike = append(unlike, name)
		}
	}
	return unlike, nil
}
