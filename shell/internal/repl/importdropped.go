package repl

import (
	"context"
	"fmt"

	"github.com/rsqld/rsqld/db/sqltext"
)

// dropped counts the rows that an existing table drops without an error.
type dropped struct {
	// kind is "table" or "view", or empty for a new table. SQLite counts no changes for the triggers of a view.
	kind      string
	isVirtual bool
	// ignored counts the rows that were not stored. The first one is in a line from first to last.
	ignored     int64
	first, last int
	// replaces is set if the table has ON CONFLICT REPLACE. SQLite does not count the rows that this deletes, so only a
	// comparison with the number of rows before the import shows them.
	replaces bool
	before   int64
}

// note records how many rows of an INSERT were stored.
func (d *dropped) note(rows []position, stored int64) {
	if d.kind != "table" || stored >= int64(len(rows)) {
		return
	}
	if d.ignored == 0 {
		d.first, d.last = rows[0].line, rows[len(rows)-1].line
	}
	d.ignored += int64(len(rows)) - stored
}

// replacesRows reports whether the definition of a table has ON CONFLICT REPLACE.
func replacesRows(create string) bool {
	s := sqltext.NewScanner(create)
	for t := s.Next(); t.Kind != sqltext.End; t = s.Next() {
		if t.Is("conflict") && s.Take("replace") {
			return true
		}
	}
	return false
}

// definitionSQL returns the kind and the definition of a table or a view. A temporary one hides another, and is last.
const definitionSQL = `SELECT type, sql FROM (SELECT * FROM sqlite_schema UNION ALL SELECT * FROM sqlite_temp_schema)
	WHERE name = ?1 COLLATE NOCASE AND type != 'trigger'`

// watchDropped finds out how an existing table may drop rows.
func (m *importer) watchDropped(ctx context.Context) error {
	if !m.exists {
		return nil
	}
	d := &m.dropped
	err := m.shell.query(ctx, "strong", func(row []any) {
		d.kind, d.replaces = plainText(row[0], ""), replacesRows(plainText(row[1], ""))
		module, _ := sqltext.Module(plainText(row[1], ""))
		d.isVirtual = module != ""
	}, definitionSQL, m.order.table)
	if err == nil && d.replaces {
		d.before, err = m.countRows(ctx)
	}
	if err != nil {
		return fmt.Errorf("examining table %s: %w", m.order.table, err)
	}
	return nil
}

func (m *importer) countRows(ctx context.Context) (count int64, err error) {
	sql := "SELECT count(*) FROM " + sqltext.QuoteName(m.order.table)
	err = m.shell.query(ctx, "strong", func(row []any) { count, _ = row[0].(int64) }, sql)
	return count, err
}

// reportDropped warns about the rows that were sent, and that the table has ignored or replaced.
func (m *importer) reportDropped(ctx context.Context) {
	d, table := m.dropped, m.order.table
	if m.undone || m.loaded == 0 {
		return
	}
	if d.kind == "view" {
		m.progress.say(visibleText(table, "") + " is a view: its triggers decide which rows are stored")
	}
	if d.ignored > 0 {
		m.progress.warn("%s: table %s has ignored %s of %s because of ON CONFLICT IGNORE or a trigger, "+
			"first in lines %d to %d",
			m.order.Name, table, thousands(d.ignored), counted(m.loaded, "row"), d.first, d.last)
	}
	if !d.replaces {
		return
	}
	after, err := m.countRows(ctx)
	if replaced := d.before + m.loaded - d.ignored - after; err != nil {
		m.progress.warn("table %s has ON CONFLICT REPLACE, and the replaced rows could not be counted: %v", table, err)
	} else if replaced > 0 {
		m.progress.warn("%s: table %s has replaced %s because of ON CONFLICT REPLACE: it had %s, and has %s now",
			m.order.Name, table, counted(replaced, "row"), counted(d.before, "row"), thousands(after))
	}
}
