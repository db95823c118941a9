package policy

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/db/sqltext"
)

// Only entries of the execution versions 5 to 10 need this file, with tablecopy.go, likeness.go and affixes.go. These
// versions guess whether a DROP TABLE belongs to a rebuild, by whether the table has a copy. If so, it runs without
// foreign keys, unless the session has asked for them. drop.go has the present rule.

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
