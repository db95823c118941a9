package rqlite

import (
	"fmt"
	"slices"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/httpapi/internal/stateless"
	"github.com/rsqld/rsqld/db/sqltext"
)

// rqlite keeps a pragma for all later requests to a node. Here it ends with its request, so the node refuses what depends on it.

// each returns the single statements of the request.
func (x *execution) each(yield func(string) bool) {
	for _, s := range x.statements {
		for statement := range sqltext.Statements(s.SQL) {
			if !yield(statement) {
				return
			}
		}
	}
}

func (x *execution) pragma(name string) stateless.Pragma {
	return stateless.Pragma{Database: x.conn.Database(), Name: name}
}

// lacks reports whether an earlier request has ended with the protective value of a pragma that this one has not set so far.
func (x *execution) lacks(name string) bool {
	_, isLost := x.losses.Get(x.pragma(name))
	return isLost && !slices.Contains(x.pragmas, name)
}

// checkPragmas returns an error if the statements change a pragma for later requests, or continue a rebuild whose pragma has ended.
func (x *execution) checkPragmas() error {
	if err := stateless.CheckPragmas(x.ctx, x.conn, x.each); err != nil {
		return err
	}
	for statement := range x.each {
		if name := sqltext.PragmaWithValue(statement); stateless.ProtectiveValues[name] != "" && !slices.Contains(x.pragmas, name) {
			x.pragmas = append(x.pragmas, name)
		}
		if table, renames := stateless.RenamedTable(statement); renames && x.lacks(stateless.LegacyAlterTable) {
			return fmt.Errorf("renaming the table %q may change views and triggers, because PRAGMA legacy_alter_table=on has ended with its "+
				"request; %w: send the pragma in this request too, or PRAGMA legacy_alter_table=off", table, stateless.ErrNotKept)
		}
		if table, drops := stateless.DroppedTable(statement); drops && x.lacks(stateless.ForeignKeys) {
			if err := x.checkDrop(table); err != nil {
				return err
			}
		}
	}
	return nil
}

func (x *execution) checkDrop(table string) error {
	child, err := stateless.ChildOfRebuilt(x.ctx, x.conn, table, true)
	if err != nil || child == "" {
		return err
	}
	return fmt.Errorf("dropping the table %q would delete or change rows of %q, because PRAGMA foreign_keys=off has ended with its request; "+
		"%w: send the pragma in this request too, or PRAGMA foreign_keys=on if the rows should change", table, child, stateless.ErrNotKept)
}

// notePragmas records the pragmas that end with their protective value. One whose value is unknown counts as such.
func (x *execution) notePragmas() {
	for _, name := range x.pragmas {
		rows, err := stateless.QueryTextsAt(x.ctx, x.conn, driver.LevelLocal, "PRAGMA "+name)
		if err == nil && rows[0][0] != stateless.ProtectiveValues[name] {
			x.losses.Remove(x.pragma(name))
		} else {
			x.losses.Add(x.pragma(name), true)
		}
	}
}
