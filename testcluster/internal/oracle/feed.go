package oracle

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/rsqld/rsqld/db/driver"
)

// compareFeed applies the changes after a log index to an empty database, which must then have the rows of the model.
func (c *comparison) compareFeed(ctx context.Context, start uint64) (err error) {
	copied, err := openModel("pragma foreign_keys=0")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(copied.close(), err) }()
	err = c.database.session(ctx, c.node, func(d driverDoor) error {
		if _, err := must(ctx, d, single("insert into noise(n) values(null)")); err != nil { // marks the end
			return err
		}
		end := d.conn.Index()
		for change, err := range d.conn.Changes(ctx, start+1) {
			if err != nil || change.Index >= end {
				return err
			}
			if err := copied.apply(change); err != nil {
				return &difference{"feed", fmt.Sprintf("%+v: %v", change, err)}
			}
		}
		return errors.New("the change feed has ended")
	})
	if err != nil {
		return err
	}
	queries := newRequest(separate)
	for _, t := range c.model.tables() {
		if !t.virtual { // the feed omits their rows
			queries.statements = append(queries.statements, statement{sql: "select * from " + t.name})
		}
	}
	return compareAnswers("feed", queries, copied.run(queries), c.model.run(queries))
}

// apply executes an event of the change feed. The feed contains the effects of triggers, so the model must have none.
func (m *model) apply(change driver.Change) error {
	if change.SQL != "" && !strings.Contains(change.SQL, " trigger ") {
		_, err := m.query(change.SQL)
		return err
	}
	if change.Table == "noise" {
		return nil
	}
	columns, marks := strings.Join(change.Columns, ","), strings.TrimPrefix(strings.Repeat(",?", len(change.Columns)), ",")
	var rows [][]any // to insert
	if change.Before != nil {
		deleted, err := m.query(fmt.Sprintf("delete from %s where (%s) is (%s) returning %[2]s", change.Table, columns, marks), change.Before...)
		if err != nil || len(deleted) == 0 {
			return cmp.Or(err, errors.New("no row has the values before the change"))
		}
		rows = deleted[1:] // rows can be equal if their primary key is NULL
	}
	if change.After != nil {
		rows = append(rows, change.After)
	}
	for _, row := range rows {
		if _, err := m.query(fmt.Sprintf("insert or abort into %s(%s) values(%s)", change.Table, columns, marks), row...); err != nil {
			return err
		}
	}
	return nil
}
