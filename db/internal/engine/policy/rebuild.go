package policy

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/db/sqltext"
)

// Migration tools rebuild a table: they copy it, drop it, and give its name to the copy. They expect foreign keys to be
// off. Otherwise the DROP TABLE executes the ON DELETE actions of all referring rows, although their parents live on.
// Each statement may come from another session, so only the database can show a rebuild: the table has a copy.
//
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

// CheckRebuild must be called before the prepared statement runs. It refuses a DROP TABLE that would change referring
// rows, if the table has a copy. A session that has asked for foreign keys gets their actions, as from SQLite.
func (p *Preparer) CheckRebuild(stmt *sqlite.Stmt, created NewTables) error {
	name := p.Analysis.droppedTable
	byDefault := p.Conn.ForeignKeys() && p.Conn.Switches()&sqlite.RequestedKeys == 0
	if name == "" || !byDefault || !model.GuardedRebuilds.In(p.Analysis.version) || stmt.IsExplain() != 0 {
		return nil
	}
	defer model.Suspend(p.Conn).Resume()
	d := drop{conn: p.Conn, table: storedTable{"main", sqltext.FoldName(name)}, created: created}
	child, err := d.findChild()
	if err != nil || child == "" {
		return err
	}
	copied, err := d.findCopy()
	if err != nil || copied == "" {
		return err
	}
	return model.NotSupported(fmt.Sprintf("rebuilding the table %q while foreign keys are on", name), fmt.Sprintf(
		"%q looks like its copy, and DROP TABLE would delete or change the referring rows of %q; run PRAGMA "+
			"foreign_keys=off in the same session and before BEGIN, or `rsqld set %s=off` with the name of your "+
			"database (to repeat a rebuild, first drop its new table); if the rows should change, first run "+
			"DELETE FROM %s, or PRAGMA foreign_keys=on in the same session",
		copied, child, model.ForeignKeysSetting("default"), sqltext.QuoteName(name)))
}

// storedTable is a table that is not virtual.
type storedTable struct{ schema, name string }

func (t storedTable) String() string { return t.schema + "." + sqltext.QuoteName(t.name) }

// drop examines the table of a DROP TABLE.
type drop struct {
	conn    *sqlite.Conn
	table   storedTable
	created NewTables
	// key is a column of the table to which rows refer. findChild sets it.
	key string
}

// findChild returns another table with a row that refers to the table with an ON DELETE action, or "".
func (d *drop) findChild() (string, error) {
	if filled, err := d.holds("EXISTS (SELECT 1 FROM %s)", d.table); err != nil || !filled {
		return "", err
	}
	keys, err := d.query(`SELECT s.name, group_concat(format('"%w"', k."from"), ', '), lower(coalesce(
			max(k."to") FILTER (WHERE k.seq = 0), (SELECT name FROM builtin.pragma_table_info(?1, 'main') WHERE pk = 1)))
		FROM main.sqlite_schema AS s CROSS JOIN builtin.pragma_foreign_key_list(s.name, 'main') AS k
		WHERE s.type = 'table' AND instr(lower(s.sql), 'references') AND lower(s.name) <> ?1
			AND lower(k."table") = ?1 AND k.on_delete NOT IN ('NO ACTION', 'RESTRICT')
		GROUP BY s.name, k.id ORDER BY s.name, k.id`, d.table.name)
	if err != nil {
		return "", err
	}
	for _, key := range keys {
		child, columns := storedTable{"main", key[0]}, key[1]
		refers, err := d.holds("EXISTS (SELECT 1 FROM %s WHERE (%s) = (%[2]s))", child, columns) // none is NULL
		if err != nil || refers {
			d.key = key[2]
			return child.name, err
		}
	}
	return "", nil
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
	named := hasAffixes(other.name, d.table.name, newAffixes) || hasAffixes(d.table.name, other.name, oldAffixes)
	switch fresh := d.created[other.name] && !d.created[d.table.name]; {
	case named && (similar || slices.Contains(shared, d.key)):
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

// hasAffixes reports whether a name consists of a base and affixes.
func hasAffixes(name, base string, affixes *regexp.Regexp) bool {
	for _, at := range []int{strings.Index(name, base), strings.LastIndex(name, base)} {
		if at >= 0 && affixes.MatchString(name[:at]+name[at+len(base):]) {
			return true
		}
	}
	return false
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

// columnsOf returns the folded names of the columns that are not generated.
func (d *drop) columnsOf(t storedTable) ([]string, error) {
	rows, err := d.query("SELECT lower(name) FROM builtin.pragma_table_info(?1, ?2)", t.name, t.schema)
	return slices.Concat(rows...), err
}

// holds evaluates a condition.
func (d *drop) holds(format string, args ...any) (bool, error) {
	value, err := model.QueryInt(d.conn, "SELECT "+fmt.Sprintf(format, args...))
	return value != 0, err
}

// query returns the rows of a query as texts.
func (d *drop) query(sql string, args ...any) (rows [][]string, err error) {
	err = model.Query(d.conn, sql, func(stmt *sqlite.Stmt) error {
		row := make([]string, stmt.ColumnCount())
		for i := range row {
			row[i] = stmt.ColumnText(i)
		}
		rows = append(rows, row)
		return nil
	}, args...)
	return rows, err
}
