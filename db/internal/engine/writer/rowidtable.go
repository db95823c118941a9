package writer

import (
	"fmt"
	"slices"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/policy"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/db/sqltext"
)

// rowidTable is a table of the main database in which an INSERT has the same effect with an unused explicit rowid as
// with an automatic one.
type rowidTable struct {
	name string
	// inserted contains the folded names of the columns that an INSERT without a list of columns has.
	inserted []string
	// ids contains the folded names of the rowid. It is not empty.
	ids []string
	// singleRows is set if a trigger may change the largest rowid between two rows of a statement.
	singleRows bool
	// hasUnique is set if the table has a unique index.
	hasUnique bool
	// hasKey is set if the rowid is an INTEGER PRIMARY KEY, and checksID if a CHECK constraint names it.
	hasKey, checksID bool
	// roots contains the root pages of the table, of its indexes and, with autoincrement, of sqlite_sequence.
	roots []int32
	// autoincrement is set if the table has a row in sqlite_sequence after its first insert.
	autoincrement bool
	// lastIDQuery returns the largest rowid and, with autoincrement, the value in sqlite_sequence.
	lastIDQuery string
}

// readRowidTable returns the table with a name, or nil if there is no such rowidTable.
func readRowidTable(w *Writer, name string) (*rowidTable, error) {
	// Virtual tables have no root page. Only a table WITHOUT ROWID is also an index.
	const definition = `SELECT name, sql,
		EXISTS (SELECT 1 FROM builtin.pragma_index_list(?1, 'main') WHERE "unique") FROM main.sqlite_schema
		WHERE type = 'table' AND name = ?1 COLLATE NOCASE AND rootpage > 0
		AND NOT EXISTS (SELECT 1 FROM builtin.pragma_index_info(?1, 'main'))`
	var t rowidTable
	var sql string
	err := w.Preparer.QueryDefinitions(definition, func(stmt *sqlite.Stmt) error {
		t.name, sql, t.hasUnique = stmt.ColumnText(0), stmt.ColumnText(1), stmt.ColumnInt64(2) != 0
		return nil
	}, name)
	if err != nil {
		return nil, fmt.Errorf("reading the definition of the table %q: %w", name, err)
	}
	// With REPLACE, a row would overwrite one that has taken its id. IGNORE would drop it, or leave a gap.
	if sql == "" || policy.IsSQLiteTable(name) || hasKeywords(sql, "on", "conflict") {
		return nil, nil
	}
	if err := t.readColumns(w); err != nil {
		return nil, fmt.Errorf("reading the columns of the table %q: %w", name, err)
	}
	triggers, err := readTriggers(w)
	if err != nil {
		return nil, fmt.Errorf("reading the triggers of the table %q: %w", name, err)
	}
	if len(t.ids) == 0 || !t.permits(triggers) {
		return nil, nil
	}
	t.lastIDQuery = fmt.Sprintf("SELECT coalesce((SELECT max(%s) FROM main.%s), 0)",
		sqltext.QuoteName(t.ids[0]), sqltext.QuoteName(t.name))
	t.autoincrement = hasKeywords(sql, "autoincrement")
	if t.autoincrement {
		t.lastIDQuery += ", (SELECT seq FROM main.sqlite_sequence WHERE name = ?)"
	}
	t.checksID = t.hasCheckOfID(sql)
	if err := t.readRoots(w); err != nil {
		return nil, fmt.Errorf("reading the root pages of the table %q: %w", name, err)
	}
	return &t, nil
}

func (t *rowidTable) readRoots(w *Writer) error {
	const roots = `SELECT rootpage, name = 'sqlite_sequence' FROM main.sqlite_schema
		WHERE rootpage > 0 AND tbl_name COLLATE NOCASE IN (?1, 'sqlite_sequence')`
	return w.Preparer.QueryDefinitions(roots, func(stmt *sqlite.Stmt) error {
		if t.autoincrement || stmt.ColumnInt64(1) == 0 {
			t.roots = append(t.roots, int32(stmt.ColumnInt64(0)))
		}
		return nil
	}, t.name)
}

// hasCheckOfID reports whether a CHECK constraint in the definition of the table names the rowid.
func (t *rowidTable) hasCheckOfID(sql string) bool {
	var previous sqltext.Token
	s, depth := sqltext.NewScanner(sql), 0 // of the parentheses of a constraint
	for token := s.Next(); token.Kind != sqltext.End; previous, token = token, s.Next() {
		name, _ := token.Name()
		switch {
		case depth == 0 && !previous.Is("check"):
		case token.Text == "(":
			depth++
		case token.Text == ")":
			depth--
		case t.isID(name):
			return true
		}
	}
	return false
}

func (t *rowidTable) readColumns(w *Writer) error {
	// A primary key without an index is the rowid.
	const columns = `SELECT name, hidden,
		pk AND NOT EXISTS (SELECT 1 FROM builtin.pragma_index_list(?1, 'main') WHERE origin = 'pk')
		FROM builtin.pragma_table_xinfo(?1, 'main') ORDER BY cid`
	t.ids = []string{"rowid", "_rowid_", "oid"}
	return w.Preparer.QueryDefinitions(columns, func(stmt *sqlite.Stmt) error {
		name := sqltext.FoldName(stmt.ColumnText(0))
		t.ids = slices.DeleteFunc(t.ids, func(id string) bool { return id == name })
		if stmt.ColumnInt64(1) == 0 {
			t.inserted = append(t.inserted, name)
		}
		if stmt.ColumnInt64(2) != 0 {
			t.ids, t.hasKey = slices.Insert(t.ids, 0, name), true
		}
		return nil
	}, t.name)
}

// readTriggers returns the definitions of all triggers by the folded names of their tables.
func readTriggers(w *Writer) (map[string][]string, error) {
	triggers := make(map[string][]string)
	const sql = "SELECT tbl_name, sql FROM main.sqlite_schema WHERE type = 'trigger'"
	return triggers, w.Preparer.QueryDefinitions(sql, func(stmt *sqlite.Stmt) error {
		table := sqltext.FoldName(stmt.ColumnText(0))
		triggers[table] = append(triggers[table], stmt.ColumnText(1))
		return nil
	})
}

// permits reports whether the triggers permit explicit ids, and sets t.singleRows. It assumes that a trigger fires all
// triggers of the tables that its body names.
func (t *rowidTable) permits(triggers map[string][]string) bool {
	own := sqltext.FoldName(t.name)
	var fired []string
	for _, sql := range triggers[own] {
		if after, event := triggerEvent(sql); event.Is("insert") {
			if !after {
				return false // the trigger sees whether the id is automatic, and may skip the row
			}
			fired = append(fired, sql)
		}
	}
	named := make(map[string]bool)
	for i := 0; i < len(fired); i++ {
		s := sqltext.NewScanner(fired[i])
		for token := s.Next(); token.Kind != sqltext.End && !token.Is("begin"); {
			token = s.Next()
		}
		var previous sqltext.Token
		for token := s.Next(); token.Kind != sqltext.End; previous, token = token, s.Next() {
			name, _ := token.Name()
			name = sqltext.FoldName(name)
			if previous.Is("into") && name == own || previous.Is("replace") && token.Text != "(" {
				return false
			}
			t.singleRows = t.singleRows || token.Is("update", "delete")
			if !named[name] {
				named[name], fired = true, append(fired, triggers[name]...)
			}
		}
	}
	return true
}

// triggerEvent returns the keyword of the statement that fires a trigger, and whether the trigger runs after it. sql is
// from sqlite_schema, where it always begins with CREATE TRIGGER and the bare name.
func triggerEvent(sql string) (after bool, event sqltext.Token) {
	s := sqltext.NewScanner(sql)
	s.Take("create")
	s.Take("trigger")
	s.Next()
	after = s.Take("after")
	s.Take("before")
	return after, s.Next()
}

// hasKeywords reports whether a text contains a sequence of keywords.
func hasKeywords(text string, keywords ...string) bool {
	s := sqltext.NewScanner(text)
	for t := s.Next(); t.Kind != sqltext.End; t = s.Next() {
		isMissing := func(keyword string) bool { return !s.Take(keyword) }
		if t.Is(keywords[0]) && !slices.ContainsFunc(keywords[1:], isMissing) {
			return true
		}
	}
	return false
}

// conflictsOnlyOnID reports whether a clause ON CONFLICT with a target, or with none, applies only to the rowid.
func (t *rowidTable) conflictsOnlyOnID(target string) bool {
	return target == "" && !t.hasUnique || t.isID(target)
}

func (t *rowidTable) isID(column string) bool {
	return slices.Contains(t.ids, sqltext.FoldName(column))
}

// withIDs returns a statement for the table with a parameter for the id of each row.
func (t *rowidTable) withIDs(in *sqltext.Insert) (x sqltext.Extended, ok bool) {
	columns := in.Columns
	if columns == nil && !in.DefaultValues() {
		columns = t.inserted
	}
	switch position := slices.IndexFunc(columns, t.isID); {
	case position < 0:
		x, ok = in.AddColumn(t.ids[0], columns), true
	case !slices.ContainsFunc(columns[position+1:], t.isID):
		x, ok = in.ReplaceNull(position)
	}
	return x, ok && (len(x.After) == 1 || !t.singleRows)
}

// lastID returns the id that precedes the next automatic one (https://sqlite.org/autoinc.html).
func (t *rowidTable) lastID(conn *sqlite.Conn) (id int64, err error) {
	var args []any
	if t.autoincrement {
		args = []any{t.name}
	}
	err = model.Query(conn, t.lastIDQuery, func(stmt *sqlite.Stmt) error {
		id = stmt.ColumnInt64(0)
		if t.autoincrement {
			id = max(id, stmt.ColumnInt64(1))
		}
		return nil
	}, args...)
	if err != nil {
		return 0, fmt.Errorf("reading the largest id of the table %q: %w", t.name, err)
	}
	return id, nil
}
