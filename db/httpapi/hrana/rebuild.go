package hrana

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/engine"
	"github.com/rsqld/rsqld/db/httpapi/internal/stateless"
	"github.com/rsqld/rsqld/db/sqltext"
)

// Tools rebuild a table by PRAGMA foreign_keys=off, CREATE TABLE, INSERT, DROP TABLE and ALTER TABLE. If a pragma is lost, see
// lostpragma.go, a statement is refused if it may change rows or definitions that the pragma would have protected.

// checkLosses returns the refusal of a step that depends on a lost pragma, or the error of the check.
func (s *stream) checkLosses(ctx context.Context, step *runStep) error {
	if table, drops := stateless.DroppedTable(step.sql); drops {
		return s.checkDrop(ctx, table)
	}
	if table, renames := stateless.RenamedTable(step.sql); renames {
		return s.checkRename(ctx, table)
	}
	children, err := s.actedOn(ctx, step)
	if err != nil {
		return err
	}
	const references = `SELECT ?1, "from" FROM pragma_foreign_key_list(?1)
		WHERE on_delete NOT IN ('NO ACTION', 'RESTRICT') OR on_update NOT IN ('NO ACTION', 'RESTRICT')`
	for _, child := range children {
		found, err := stateless.FirstReferring(ctx, s.conn, references, child)
		if err = cmp.Or(err, s.refuseAction("the statement", found)); err != nil {
			return err
		}
	}
	return nil
}

// mayDepend reports whether checkLosses may refuse one of some steps after those before it were executed.
func (s *stream) mayDepend(ctx context.Context, steps []runStep) (bool, error) {
	_, lostKeys := s.lostPragma(foreignKeys)
	_, lostLegacy := s.lostPragma(legacyAlterTable)
	if !lostKeys && !lostLegacy {
		return false, nil
	}
	for i := range steps {
		if changesSchema(steps[i].sql) {
			return true, nil
		}
		if children, err := s.actedOn(ctx, &steps[i]); err != nil || len(children) > 0 {
			return true, err
		}
	}
	return false, nil
}

// checkDrop refuses to drop a table in the course of a rebuild if this would change rows of another one.
func (s *stream) checkDrop(ctx context.Context, table string) error {
	if _, own := s.pragmas[foreignKeys]; own || s.interactive {
		return nil
	}
	isLost, err := s.lacksKeysOff(ctx)
	if err != nil {
		return err
	}
	child, err := stateless.ChildOfRebuilt(ctx, s.conn, table, isLost)
	return cmp.Or(err, s.refuseAction(fmt.Sprintf("dropping the table %q", table), child))
}

// refuseAction returns the refusal of an action that may change rows of a table, or nil if the name of the table is empty.
func (s *stream) refuseAction(action, child string) error {
	if child == "" {
		return nil
	}
	return &failure{Code: codeInput, Message: fmt.Sprintf("%s may delete or change rows of %q, because PRAGMA foreign_keys=off "+
		"lasts only until its stream is closed; the statement was not executed: send the pragma in one request with it, or "+
		"repeat it after `rsqld set %s=off` (to repeat a rebuild, first drop its new table); if the rows should change, "+
		"send PRAGMA foreign_keys=on", action, child, engine.ForeignKeysSetting(s.conn.Database()))}
}

// checkRename refuses to rename a table if this would change a definition that the lost PRAGMA legacy_alter_table would keep.
func (s *stream) checkRename(ctx context.Context, table string) error {
	if _, isLost := s.lostPragma(legacyAlterTable); !isLost {
		return nil
	}
	values, err := pragmaValues(ctx, s.conn, driver.LevelLinearizable)
	if err != nil || values[legacyAlterTable] == stateless.ProtectiveValues[legacyAlterTable] {
		return err
	}
	objects, err := stateless.QueryTexts(ctx, s.conn, `SELECT type, name, tbl_name, sql, type = 'table' AND EXISTS
		(SELECT 1 FROM pragma_foreign_key_list(s.name) WHERE "table" = ?1 COLLATE NOCASE) FROM sqlite_schema AS s`, table)
	if err != nil {
		return err
	}
	_, lostKeys := s.lostPragma(foreignKeys)
	keepsReferences := lostKeys || values[foreignKeys] == stateless.ProtectiveValues[foreignKeys]
	for _, o := range objects {
		kind, name, owner, definition, refers := o[0], o[1], o[2], o[3], o[4] == "1"
		uses := countName(definition, table)
		if sqltext.FoldName(owner) == sqltext.FoldName(table) {
			uses-- // a trigger always follows its table
		}
		if (kind == "view" || kind == "trigger") && uses > 0 || refers && keepsReferences {
			return &failure{Code: codeInput, Message: fmt.Sprintf("renaming the table %q may change the %s %q, because PRAGMA "+
				"legacy_alter_table=on lasts only until its stream is closed; the statement was not executed: send it in one request "+
				"with the pragmas that it needs; if the %[2]s should change, send PRAGMA legacy_alter_table=off", table, kind, name)}
		}
	}
	return nil
}

// actedOn returns the tables in which a step may execute actions of foreign keys, if PRAGMA foreign_keys was lost unused.
//
// SQLite compiles each action like a trigger without a name. So its program also shows those that REPLACE, an upsert or a
// trigger causes.
func (s *stream) actedOn(ctx context.Context, step *runStep) (tables []string, err error) {
	if !changesRows(step.sql) {
		return nil, nil
	}
	if lost, isLost := s.lostPragma(foreignKeys); !isLost || lost.Used {
		return nil, nil
	}
	if isLost, err := s.lacksKeysOff(ctx); !isLost || err != nil {
		return nil, err
	}
	program, err := stateless.QueryTexts(ctx, s.conn, "EXPLAIN "+sqltext.Skip(step.sql), step.args...)
	if failed, is := errors.AsType[*driver.Error](err); is && (failed.Class == driver.ClassSQL || failed.Class == driver.ClassDenied) {
		return nil, nil // the step itself fails with this error, and reports the right position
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
	trees, err := stateless.QueryTexts(ctx, s.conn, "SELECT rootpage, name FROM sqlite_schema WHERE type = 'table'")
	for _, tree := range trees {
		if slices.Contains(roots, tree[0]) {
			tables = append(tables, tree[1])
		}
	}
	return tables, err
}
