package policy

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/sqltext"
)

// The result of an entry depends on this file. A change of what counts as a copy needs a new rule.

// A table is compared with a possible copy in so many rows and columns.
const comparedRows, comparedColumns = 16, 32

var (
	// newAffixes matches what the name of a copy has besides that of its table.
	newAffixes = regexp.MustCompile(`^(_|new|te?mp|temporary|alembic|next|rebuil[dt]|migration|v\d+)+\d*$`)
	// oldAffixes is the same for a table that has given its name to the copy beforehand.
	oldAffixes = regexp.MustCompile(`^(_|old|te?mp|temporary|backup|bak|v\d+)+\d*$`)
)

// NewTables contains the folded names of the tables that an entry has created so far.
type NewTables map[string]bool

// Add follows a statement that has changed the schema.
func (n *NewTables) Add(f *Analysis) {
	if f.CreatedTable == "" {
		return
	}
	if *n == nil {
		*n = make(NewTables)
	}
	(*n)[sqltext.FoldName(f.CreatedTable)] = true
}

// findCopy returns the name of a newer table that looks like a copy of the table, or "".
func (d *drop) findCopy() (string, error) {
	newer := `SELECT 'main', name FROM main.sqlite_schema WHERE type = 'table' AND rootpage > 0
		AND rowid > (SELECT rowid FROM main.sqlite_schema WHERE type = 'table' AND lower(name) = ?1)`
	if d.conn.HasTemporary() {
		newer += " UNION ALL SELECT 'temp', name FROM temp.sqlite_schema WHERE type = 'table'"
	}
	tables, err := d.query(newer+" ORDER BY 1, 2", d.table.name)
	if err != nil {
		return "", err
	}
	columns, err := d.columnsOf(d.table)
	if err != nil {
		return "", err
	}
	for _, row := range tables {
		other := storedTable{row[0], sqltext.FoldName(row[1])}
		if model.IsInternal(other.name) || strings.HasPrefix(other.name, "sqlite_") {
			continue
		}
		if is, err := d.isCopy(other, columns); err != nil || is {
			return row[1], err
		}
	}
	return "", nil
}

// isCopy reports whether another table looks like a copy of the table, which has some columns. A rebuild can rename
// columns, convert values and leave out rows, so the more its name or its age suggests a copy, the less must agree.
func (d *drop) isCopy(other storedTable, columns []string) (bool, error) {
	theirs, err := d.columnsOf(other)
	if err != nil {
		return false, err
	}
	shared := slices.DeleteFunc(slices.Clone(theirs), func(c string) bool { return !slices.Contains(columns, c) })
	similar := 2*len(shared) > min(len(columns), len(theirs))
	sameCount := fmt.Sprintf("(SELECT count(*) FROM %s) = (SELECT count(*) FROM %s)", d.table, other)
	named := hasAffixes(other.name, d.table.name, newAffixes) ||
		hasAffixes(d.table.name, other.name, oldAffixes)
	trustsName := d.isChecked
	if named && d.isNarrowed && len(shared) == 0 {
		if trustsName, err = d.maySucceed(other); err != nil {
			return false, err
		}
	}
	switch fresh := d.created[other.name] && !d.created[d.table.name]; {
	case named && (trustsName || similar || slices.Contains(shared, d.key)):
		return true, nil
	case fresh && similar:
		return d.holds("EXISTS (SELECT 1 FROM %s)", other)
	case named, fresh && len(theirs) == len(columns), similar && newAffixes.MatchString(other.name):
		return d.holds("%s", sameCount)
	case !similar || !slices.Contains(shared, d.key):
		return false, nil
	case len(shared) == 1: // other tables have the same ids too, above all those that refer to the table
		keys, err := d.query("SELECT 1 FROM builtin.pragma_foreign_key_list(?1, ?2)", other.name, other.schema)
		if err != nil || len(keys) > 0 {
			return false, err
		}
		return d.holds("%s AND %s", d.sameRows(other, shared), sameCount)
	}
	return d.holds("%s", d.sameRows(other, shared))
}

// maySucceed reports whether a table without a common column may take the place of the table. Any of its rows may be a
// converted one. If it is filled later, it needs a key for the children, which does not refer to the table itself.
// Only execution version 8 asks this, because the key can be added later too.
func (d *drop) maySucceed(other storedTable) (bool, error) {
	rows, err := d.query(fmt.Sprintf(`SELECT 1 WHERE EXISTS (SELECT 1 FROM %s)
		OR (EXISTS (SELECT 1 FROM builtin.pragma_table_info(?1, ?2) WHERE pk)
			OR EXISTS (SELECT 1 FROM builtin.pragma_index_list(?1, ?2) WHERE "unique"))
		AND NOT EXISTS (SELECT 1 FROM builtin.pragma_foreign_key_list(?1, ?2) WHERE lower("table") = ?3
			AND "from" IN (SELECT name FROM builtin.pragma_table_info(?1, ?2) WHERE pk))`, other),
		other.name, other.schema, d.table.name)
	return len(rows) > 0, err
}

// sameRows returns the condition that another table has rows, and that the table has the first ones too.
func (d *drop) sameRows(other storedTable, shared []string) string {
	var names, equal []string
	for i, column := range shared {
		if name := sqltext.QuoteName(column); i < comparedColumns || column == d.key {
			names, equal = append(names, name), append(equal, "t."+name+" IS c."+name)
		}
	}
	return fmt.Sprintf("(SELECT min(EXISTS (SELECT 1 FROM %s AS t WHERE %s)) FROM (SELECT %s FROM %s LIMIT %d) AS c)",
		d.table, strings.Join(equal, " AND "), strings.Join(names, ", "), other, comparedRows)
}
