package policy

import (
	"fmt"
	"slices"
	"strings"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/db/sqltext"
)

// FTS5 and R-tree do not expect that a write to one of their shadow tables fails. They report corruption, or leave half
// of a change. An obstacle is an index or a foreign key that can make such a write fail. Under the rule
// UnobstructedShadows, no statement may increase their number, so a database that has some can still change its schema.
// SQLite and the rule ReadableSchemas refuse triggers on shadow tables.

// The name of a shadow table is that of its virtual table with one of these suffixes.
var (
	fullTextSuffixes = []string{"_data", "_idx", "_config", "_content", "_docsize"}
	rtreeSuffixes    = []string{"_node", "_parent", "_rowid"}
)

// A ShadowCheck compares the obstacles before and after a statement.
type ShadowCheck struct {
	conn   *sqlite.Conn
	before []model.PolicyError
}

// BeginShadowCheck must be called before the prepared statement runs. It returns nil if the statement needs no check.
func (p *Preparer) BeginShadowCheck(stmt *sqlite.Stmt) (*ShadowCheck, error) {
	f := &p.Analysis
	if !f.Schema || !model.UnobstructedShadows.In(f.version) || stmt.IsExplain() != 0 {
		return nil, nil
	}
	if model.LoadableShadows.In(f.version) && !p.Conn.ForeignKeys() {
		return nil, nil
	}
	if !f.CreatesVirtual && !f.IsAlter && !mayNameShadow(stmt.SQL()) {
		return nil, nil
	}
	before, err := obstacles(p.Conn)
	return &ShadowCheck{p.Conn, before}, err
}

// End returns a refusal if the statement, which has succeeded, has added an obstacle.
func (c *ShadowCheck) End() error {
	after, err := obstacles(c.conn)
	if err != nil || len(after) <= len(c.before) {
		return err
	}
	i := 0
	for i < len(c.before) && after[i] == c.before[i] {
		i++
	}
	return &after[i]
}

// mayNameShadow reports whether a statement has a name that ends like that of a shadow table.
func mayNameShadow(sql string) bool {
	s := sqltext.NewScanner(sql)
	for t := s.Next(); t.Kind != sqltext.End; t = s.Next() {
		name, _ := t.Name()
		suffix := sqltext.FoldName(name[max(0, strings.LastIndexByte(name, '_')):])
		if slices.Contains(fullTextSuffixes, suffix) || slices.Contains(rtreeSuffixes, suffix) {
			return true
		}
	}
	return false
}

// obstacles returns a refusal for each obstacle, in the order of the schema.
func obstacles(conn *sqlite.Conn) (found []model.PolicyError, err error) {
	defer model.Suspend(conn).Resume()
	owners, err := shadowOwners(conn)
	if err != nil || len(owners) == 0 {
		return nil, err
	}
	add := func(object, shadow, remedy string) {
		found = append(found, *model.NotSupported(fmt.Sprintf("%s the shadow table %q", object, shadow),
			fmt.Sprintf("it could make writes of the virtual table %q fail; %s", owners[shadow], remedy)))
	}
	const objects = `SELECT type, name, tbl_name, sql FROM main.sqlite_schema WHERE rootpage > 0
		AND (type = 'index' AND sql NOTNULL OR instr(lower(sql), 'references')) ORDER BY rowid`
	err = model.Query(conn, objects, func(row *sqlite.Stmt) error {
		name, table := row.ColumnText(1), sqltext.FoldName(row.ColumnText(2))
		if _, isShadow := owners[table]; isShadow && row.ColumnText(0) == "index" {
			return model.Query(conn, obstructingIndex, func(*sqlite.Stmt) error {
				add(fmt.Sprintf("the index %q on", name), table,
					"use an index without UNIQUE, WHERE, expressions and the column block")
				return nil
			}, table, name)
		}
		for _, parent := range parents(row.ColumnText(3)) {
			parent = sqltext.FoldName(parent)
			if _, isShadow := owners[parent]; isShadow {
				add(fmt.Sprintf("a foreign key of %q to", name), parent,
					"remove the key, or give the virtual table another name")
			}
		}
		return nil
	})
	return found, err
}

// obstructingIndex returns a row if the index ?2 of the shadow table ?1 is an obstacle. The column -2 is an expression.
// FTS5 writes its column block through a blob handle, which SQLite refuses for an indexed column.
const obstructingIndex = `SELECT 1 FROM builtin.pragma_index_list(?1, 'main') AS i WHERE i.name = ?2
	AND (i."unique" OR i.partial
		OR EXISTS (SELECT 1 FROM builtin.pragma_index_info(?2, 'main') AS c WHERE c.cid = -2 OR c.name = 'block'))`

// shadowOwners returns the names of the virtual tables by the folded names of the tables that they write.
func shadowOwners(conn *sqlite.Conn) (map[string]string, error) {
	owners := make(map[string]string)
	const virtual = "SELECT name, sql FROM main.sqlite_schema WHERE type = 'table' AND rootpage = 0"
	return owners, model.Query(conn, virtual, func(row *sqlite.Stmt) error {
		name := row.ColumnText(0)
		for _, suffix := range writtenSuffixes(row.ColumnText(1)) {
			owners[sqltext.FoldName(name)+suffix] = name
		}
		return nil
	})
}

// writtenSuffixes returns the suffixes of the tables that a CREATE VIRTUAL TABLE creates. SQLite's own list of shadow
// tables ignores the options, and so includes tables of users, such as external content.
func writtenSuffixes(create string) []string {
	module, s := sqltext.Module(create)
	if !Modules[module] {
		return nil
	}
	if module != "fts5" {
		return rtreeSuffixes
	}
	content, unindexed, sizes := true, false, true
	for previous, t := (sqltext.Token{}), s.Next(); t.Kind != sqltext.End; previous, t = t, s.Next() {
		if t.Text != "=" {
			continue
		}
		option, on := sqltext.FoldName(previous.Text), strings.Contains(s.Next().Text, "1")
		switch { // FTS5 takes an abbreviation for the first option that begins with it
		case strings.HasPrefix("content", option):
			content = false
		case strings.HasPrefix("contentless_delete", option):
		case strings.HasPrefix("contentless_unindexed", option):
			unindexed = on
		case strings.HasPrefix("columnsize", option):
			sizes = on
		}
	}
	return slices.DeleteFunc(slices.Clone(fullTextSuffixes), func(suffix string) bool {
		return suffix == "_content" && !content && !unindexed || suffix == "_docsize" && !sizes
	})
}
