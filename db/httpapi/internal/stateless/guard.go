package stateless

import (
	"context"
	"errors"
	"slices"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/sqltext"
)

// Guard finds the statements of a session that depend on a lost pragma.
//
// Such a statement changes rows or definitions that the pragma would have protected, and nothing in the database tells
// it from one that is meant to.
type Guard struct {
	Conn           *driver.Conn
	Losses         *Losses
	User, Database string
	// Owns reports whether the session has set a pragma itself, or its client keeps it.
	Owns func(name string) bool
	// Ahead reports that the earlier statements of the request are not executed yet. The guard then lets neither the
	// schema nor the defaults tell whether a pragma is lost or a renaming is harmless.
	Ahead bool
	// Continued reports that the client has brought back the values of an earlier request. It keeps its sessions, so
	// the PRAGMA foreign_keys of another one is not meant for this one.
	Continued bool
}

// Effect is what a statement does because of a lost pragma.
type Effect int

// The effects of statements.
const (
	// DropActs is a DROP TABLE that executes actions of foreign keys, and WriteActs another statement that does.
	DropActs Effect = iota + 1
	WriteActs
	// RenameRewrites is a RENAME TO that changes the definitions of other objects.
	RenameRewrites
)

// Hazard is the reason to refuse a statement. Each API has its own words for it. The zero value is none.
type Hazard struct {
	Effect Effect
	// Table is the table that is dropped or renamed.
	Table string
	// Kind and Name identify the object that would change. With Guard.Ahead, a renaming has none.
	Kind, Name string
}

// Pragma returns the key of a pragma in Losses.
func (g Guard) Pragma(name string) Pragma {
	return Pragma{User: g.User, Database: g.Database, Name: name}
}

// lost returns the loss of a pragma that the session does not own.
func (g Guard) lost(name string) (Loss, bool) {
	if g.Owns(name) {
		return Loss{}, false
	}
	return g.Losses.Get(g.Pragma(name))
}

// HasLoss reports whether the session lacks a pragma.
func (g Guard) HasLoss() bool {
	_, lostKeys := g.lost(ForeignKeys)
	_, lostLegacy := g.lost(LegacyAlterTable)
	return lostKeys || lostLegacy
}

// Check returns the hazard of one statement, which it does not execute.
func (g Guard) Check(ctx context.Context, statement string, args []any) (Hazard, error) {
	switch h := sqltext.ParseHead(statement); {
	case h.Verb.Is("drop") && h.Object.Is("table"):
		return g.checkDrop(ctx, h.Name)
	case h.HasNewName:
		return g.checkRename(ctx, h.Name)
	}
	children, err := g.ActedOn(ctx, statement, args)
	if err != nil {
		return Hazard{}, err
	}
	const references = `SELECT ?1, "from" FROM builtin.pragma_foreign_key_list(?1)
		WHERE on_delete NOT IN ('NO ACTION', 'RESTRICT') OR on_update NOT IN ('NO ACTION', 'RESTRICT')`
	for _, child := range children {
		found, err := firstReferring(ctx, g.Conn, references, child)
		if err != nil {
			return Hazard{}, err
		}
		if found != "" {
			return Hazard{Effect: WriteActs, Kind: "table", Name: found}, nil
		}
	}
	return Hazard{}, nil
}

// lacksKeysOff reports whether PRAGMA foreign_keys=off is lost. The loss ends if foreign keys are off in the session:
// its client has kept the pragma after all, or the default has changed. A tool sends no further pragma then, and the
// loss must not return with the former default.
func (g Guard) lacksKeysOff(ctx context.Context) (bool, error) {
	if _, isLost := g.lost(ForeignKeys); !isLost || g.Ahead {
		return isLost, nil
	}
	values, err := PragmaValues(ctx, g.Conn, driver.LevelLinearizable)
	if err == nil && values[ForeignKeys] == ProtectiveValues[ForeignKeys] {
		g.Losses.Remove(g.Pragma(ForeignKeys))
		return false, nil
	}
	return !g.Continued, err
}

// checkDrop checks whether a DROP TABLE would change rows that the lost PRAGMA foreign_keys would keep. Only one
// of an execution version before 11 does, which a cluster has during an upgrade and after `rsqld upgrade --back`.
func (g Guard) checkDrop(ctx context.Context, table string) (Hazard, error) {
	if isLost, err := g.lacksKeysOff(ctx); err != nil || !isLost {
		return Hazard{}, err
	}
	const references = `SELECT t.name, k."from"
		FROM builtin.pragma_table_list AS t, builtin.pragma_foreign_key_list(t.name) AS k
		WHERE t.type = 'table' AND k."table" = ?1 COLLATE NOCASE AND t.name <> ?1 COLLATE NOCASE
			AND k.on_delete NOT IN ('NO ACTION', 'RESTRICT') AND (SELECT * FROM builtin.pragma_foreign_keys)`
	child, err := firstReferring(ctx, g.Conn, references, table)
	if err != nil || child == "" {
		return Hazard{}, err
	}
	actedOn, err := g.explainActions(ctx, "DROP TABLE main."+sqltext.QuoteName(table), nil)
	if err != nil || len(actedOn) == 0 {
		return Hazard{}, err
	}
	return Hazard{Effect: DropActs, Table: table, Kind: "table", Name: child}, nil
}

// checkRename checks whether a renaming would change a definition that the lost PRAGMA legacy_alter_table would keep.
func (g Guard) checkRename(ctx context.Context, table string) (Hazard, error) {
	if _, isLost := g.lost(LegacyAlterTable); !isLost {
		return Hazard{}, nil
	}
	if g.Ahead {
		return Hazard{Effect: RenameRewrites, Table: table}, nil
	}
	values, err := PragmaValues(ctx, g.Conn, driver.LevelLinearizable)
	if err != nil || values[LegacyAlterTable] == ProtectiveValues[LegacyAlterTable] {
		return Hazard{}, err
	}
	objects, err := queryTexts(ctx, g.Conn, `SELECT type, name, tbl_name, sql, type = 'table' AND EXISTS
		(SELECT 1 FROM builtin.pragma_foreign_key_list(s.name) WHERE "table" = ?1 COLLATE NOCASE)
		FROM sqlite_schema AS s`, table)
	if err != nil {
		return Hazard{}, err
	}
	for _, o := range objects {
		kind, name, owner, definition, refers := o[0], o[1], o[2], o[3], o[4] == "1"
		uses := countName(definition, table)
		if sqltext.FoldName(owner) == sqltext.FoldName(table) {
			uses-- // a trigger always follows its table
		}
		if refers || ((kind == "view" || kind == "trigger") && uses > 0) {
			return Hazard{Effect: RenameRewrites, Table: table, Kind: kind, Name: name}, nil
		}
	}
	return Hazard{}, nil
}

// ActedOn returns the tables in which a statement may execute actions of foreign keys, if PRAGMA foreign_keys was lost
// unused.
func (g Guard) ActedOn(ctx context.Context, statement string, args []any) (tables []string, err error) {
	if !sqltext.ParseHead(statement).ChangesRows() {
		return nil, nil
	}
	if lost, isLost := g.lost(ForeignKeys); !isLost || lost.Used {
		return nil, nil
	}
	if isLost, err := g.lacksKeysOff(ctx); !isLost || err != nil {
		return nil, err
	}
	return g.explainActions(ctx, statement, args)
}

// explainActions returns the tables in which a statement may execute actions of foreign keys.
//
// SQLite compiles each action like a trigger without a name. So its program also shows those that REPLACE, an upsert or
// a trigger causes.
func (g Guard) explainActions(ctx context.Context, statement string, args []any) (tables []string, err error) {
	program, err := queryTexts(ctx, g.Conn, "EXPLAIN "+sqltext.Skip(statement), args...)
	if failed, is := errors.AsType[*driver.Error](err); is && (failed.Class == driver.ClassSQL || failed.Class == driver.ClassDenied) {
		return nil, nil // the statement itself fails with this error, and reports the right position
	}
	if err != nil {
		return nil, err
	}
	var roots []string
	inAction := false
	for i, instruction := range program {
		switch opcode, p2, p4 := instruction[1], instruction[3], instruction[5]; {
		case opcode == "Init":
			inAction = i > 0 && p4 == ""
		case opcode == "OpenWrite" && inAction:
			roots = append(roots, p2)
		}
	}
	if roots == nil {
		return nil, nil
	}
	trees, err := queryTexts(ctx, g.Conn, "SELECT rootpage, name FROM sqlite_schema WHERE type = 'table'")
	for _, tree := range trees {
		if slices.Contains(roots, tree[0]) {
			tables = append(tables, tree[1])
		}
	}
	return tables, err
}

// countName returns the number of tokens in a text that can mean a name.
func countName(text, name string) (count int) {
	s := sqltext.NewScanner(text)
	for t := s.Next(); t.Kind != sqltext.End; t = s.Next() {
		if found, ok := t.Name(); ok && sqltext.FoldName(found) == sqltext.FoldName(name) {
			count++
		}
	}
	return count
}
