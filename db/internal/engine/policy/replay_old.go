package policy

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/db/sqltext"
)

// Only entries of the execution versions 5 to 10 need this file, so nothing in it may change. These versions guess
// whether a DROP TABLE belongs to a rebuild, by whether the table has a copy. If so, it runs without foreign keys,
// unless the session has asked for them. drop.go has the present rule.

// keepReferences replaces a prepared DROP TABLE by one without foreign keys if it belongs to a rebuild. EXPLAIN shows
// this too.
func (p *Preparer) keepReferences(stmt *sqlite.Stmt) (*sqlite.Stmt, error) {
	if !model.KeptReferences.In(p.Analysis.version) || !p.HasKeysByDefault() {
		return stmt, nil
	}
	defer model.Suspend(p.Conn).Resume()
	d := p.newDrop()
	keys, err := d.chooseKeys()
	if err == nil && keys == enforcedKeys {
		return stmt, nil
	}
	text := stmt.SQL()
	_ = stmt.Finalize() // it has not run
	if err != nil {
		return nil, err
	}
	if keys == deferredKeys {
		defer p.Conn.SetDeferForeignKeys(p.Conn.DeferForeignKeys())
		p.Conn.SetDeferForeignKeys(true)
		p.Conn.SetForeignKeys(true)
		p.Analysis.DefersDrop = !sqltext.First(text).Is("explain")
	} else {
		p.Analysis.Rebuilt = d.table.name
	}
	stmt, _, err = p.Conn.Prepare(text)
	return stmt, err
}

// explainDrop adds the remedy to the error of a DROP TABLE that compiles only without foreign keys. The actions on a
// table with two parents need both, and an earlier rebuild may have dropped one.
func (p *Preparer) explainDrop(text string, err error) error {
	cause, ok := errors.AsType[*sqlite.Error](err)
	if !ok || cause.Code != sqlite.CodeError || !p.Conn.ForeignKeys() ||
		!model.NarrowedRebuilds.In(p.Analysis.version) {
		return err
	}
	defer model.Suspend(p.Conn).Resume() // without foreign keys
	statement, _ := sqltext.Split(text)
	stmt, _, failed := p.Conn.Prepare(statement)
	if model.Deterministic(failed) {
		return err
	} else if failed != nil {
		return failed
	}
	_ = stmt.Finalize() // it has not run
	explained := *cause
	explained.Message += "; DROP TABLE cannot execute the actions of foreign keys: to rebuild tables, run " +
		"PRAGMA foreign_keys=off on the same connection and before BEGIN"
	return &explained
}

// Lookalike returns the folded name of a table that resembles the one of a prepared DROP TABLE by its name or its rows,
// or "".
func (p *Preparer) Lookalike() (string, error) {
	defer model.Suspend(p.Conn).Resume()
	d := p.newDrop()
	d.created = nil
	copied, err := d.findNeededCopy()
	return sqltext.FoldName(copied), err
}

// CheckLoneDrop refuses a DROP TABLE outside of a transaction that ends a rebuild whose beginning noteRenaming has
// missed. The references have followed the table, and nothing will get its name again.
func (p *Preparer) CheckLoneDrop() error {
	f := &p.Analysis
	if f.droppedTable == "" || f.Rebuilt == "" || !p.Conn.LegacyAlterTable() {
		return nil
	}
	copied, err := p.Lookalike()
	if err != nil || copied == "" || !strings.Contains(f.Rebuilt, copied) {
		return err
	}
	return model.NotSupported(fmt.Sprintf("dropping %q while other tables refer to it instead of its copy %q",
		f.Rebuilt, copied), "they would accept no more rows; drop the copy, give the table its former name, and "+
		"repeat the migration after PRAGMA foreign_keys=off")
}

// CheckRebuild refuses the DROP TABLE of a rebuild in execution version 5, if it would change referring rows. It must
// be called before the prepared statement runs.
func (p *Preparer) CheckRebuild(stmt *sqlite.Stmt) error {
	name, version := p.Analysis.droppedTable, p.Analysis.version
	if name == "" || !model.GuardedRebuilds.In(version) || model.KeptReferences.In(version) ||
		!p.HasKeysByDefault() || stmt.IsExplain() != 0 {
		return nil
	}
	defer model.Suspend(p.Conn).Resume()
	d := p.newDrop()
	child, err := d.findChild(changingKeys)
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
	// isChecked reports that the rule CheckedRebuilds applies, and isNarrowed that NarrowedRebuilds applies without
	// WidenedRebuilds.
	isChecked, isNarrowed bool
	// key is a column of the table to which rows refer. findChild sets it.
	key string
}

func (p *Preparer) newDrop() drop {
	return drop{
		conn: p.Conn, table: storedTable{"main", p.Analysis.DroppedTable()}, created: p.NewTables,
		isChecked:  model.CheckedRebuilds.In(p.Analysis.version),
		isNarrowed: model.NarrowedRebuilds.In(p.Analysis.version) && !model.WidenedRebuilds.In(p.Analysis.version),
	}
}

// dropKeys says how a DROP TABLE treats foreign keys.
type dropKeys int

const (
	enforcedKeys dropKeys = iota
	ignoredKeys
	deferredKeys // it executes their actions, and no violation makes it fail
)

func (d *drop) chooseKeys() (dropKeys, error) {
	lost, err := d.hasLostParent()
	if err != nil || lost && !d.isChecked {
		return ignoredKeys, err
	}
	if copied, err := d.findNeededCopy(); err != nil || copied != "" {
		return ignoredKeys, err
	}
	if lost {
		return deferredKeys, nil
	}
	return enforcedKeys, nil
}

// findNeededCopy returns the result of findCopy if a row refers to the table, or else "".
func (d *drop) findNeededCopy() (string, error) {
	if child, err := d.findChild(effectiveKeys); err != nil || child == "" {
		return "", err
	}
	return d.findCopy()
}

// hasLostParent reports whether rows of the table refer to one that was dropped without foreign keys. SQLite would
// subtract them from its count of violations, to which they were never added, and fail.
func (d *drop) hasLostParent() (bool, error) {
	if counted, err := d.conn.DeferredFKs(); err != nil || counted != 0 && !d.isChecked {
		return false, err
	}
	keys, err := d.query(`SELECT group_concat(format('"%w" NOT NULL', "from"), ' AND ')
		FROM builtin.pragma_foreign_key_list(?1, 'main')
		WHERE lower("table") NOT IN (SELECT lower(name) FROM main.sqlite_schema) GROUP BY id`, d.table.name)
	if err != nil {
		return false, err
	}
	for _, key := range keys {
		if refers, err := d.holds("EXISTS (SELECT 1 FROM %s WHERE %s)", d.table, key[0]); err != nil || refers {
			return refers, err
		}
	}
	return false, nil
}

// These conditions select the foreign keys for findChild: those by which DROP TABLE changes other tables, and those by
// which it does so or fails.
const (
	changingKeys  = "lower(s.name) <> ?1 AND k.on_delete NOT IN ('NO ACTION', 'RESTRICT')"
	effectiveKeys = "(lower(s.name) <> ?1 OR k.on_delete = 'RESTRICT')"
)

// findChild returns a table with a row that refers to the table by one of the selected keys, or "".
func (d *drop) findChild(selected string) (string, error) {
	if filled, err := d.holds("EXISTS (SELECT 1 FROM %s)", d.table); err != nil || !filled {
		return "", err
	}
	keys, err := d.query(`SELECT s.name, group_concat(format('"%w"', k."from"), ', '), lower(coalesce(
			max(k."to") FILTER (WHERE k.seq = 0), (SELECT name FROM builtin.pragma_table_info(?1, 'main') WHERE pk = 1)))
		FROM main.sqlite_schema AS s CROSS JOIN builtin.pragma_foreign_key_list(s.name, 'main') AS k
		WHERE s.type = 'table' AND instr(lower(s.sql), 'references') AND lower(k."table") = ?1 AND `+selected+`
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

var asideAffixes = regexp.MustCompile(`^(_|old|te?mp|temporary|backup|bak)+\d*$`)

// movesAside reports whether the execution versions 7 to 10 take a new folded name for the beginning of a rebuild.
func movesAside(from, to string) bool { return hasAffixes(to, from, asideAffixes) }

// hasAffixes reports whether a name consists of a base and affixes.
func hasAffixes(name, base string, affixes *regexp.Regexp) bool {
	for _, at := range []int{strings.Index(name, base), strings.LastIndex(name, base)} {
		if at >= 0 && affixes.MatchString(name[:at]+name[at+len(base):]) {
			return true
		}
	}
	return false
}
