package rqlite

import (
	"fmt"
	"slices"
	"strings"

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

func (x *execution) guard() stateless.Guard {
	owns := func(name string) bool { return slices.Contains(x.pragmas, name) }
	return stateless.Guard{Conn: x.conn, Losses: &x.losses, Database: x.conn.Database(), Owns: owns}
}

// permitQuotedStrings lets the statements have texts in double quotes, as rqlite does. Its own examples have them.
func (x *execution) permitQuotedStrings() error {
	if !slices.ContainsFunc(x.statements, func(s driver.Statement) bool { return strings.Contains(s.SQL, `"`) }) {
		return nil
	}
	results, err := x.conn.Execute(x.ctx, driver.Request{
		SQL: "PRAGMA quoted_strings=on", ReadOnly: true, Level: driver.LevelLocal,
	})
	if err != nil {
		return err
	}
	return results.Close()
}

// prepareSession gives the new session the behaviour of rqlite. It returns an error if the statements change a pragma
// for later requests, or continue a rebuild whose pragma has ended.
func (x *execution) prepareSession() error {
	if err := x.permitQuotedStrings(); err != nil {
		return err
	}
	if err := stateless.CheckPragmas(x.ctx, x.conn, x.level, x.each); err != nil {
		return err
	}
	guard := x.guard()
	for statement := range x.each {
		if name := sqltext.PragmaWithValue(statement); stateless.ProtectiveValues[name] != "" && !slices.Contains(x.pragmas, name) {
			x.pragmas = append(x.pragmas, name)
		}
		h, err := guard.Check(x.ctx, statement)
		if err != nil {
			return err
		}
		if h.Effect != 0 {
			return refusalOf(h)
		}
	}
	return nil
}

// refusalOf returns the error of a renaming or a drop.
func refusalOf(h stateless.Hazard) error {
	if h.Effect == stateless.RenameRewrites {
		return fmt.Errorf("renaming the table %q may change views and triggers, because PRAGMA legacy_alter_table=on has ended with its "+
			"request; %w: send the pragma in this request too, or PRAGMA legacy_alter_table=off", h.Table, stateless.ErrNotKept)
	}
	return fmt.Errorf("dropping the table %q would delete or change rows of %q, because PRAGMA foreign_keys=off has ended with its request; "+
		"%w: send the pragma in this request too, or PRAGMA foreign_keys=on if the rows should change", h.Table, h.Name, stateless.ErrNotKept)
}

// notePragmas records the pragmas that end with their protective value. One whose value is unknown counts as such.
func (x *execution) notePragmas() {
	if len(x.pragmas) == 0 {
		return
	}
	guard := x.guard()
	values, err := stateless.PragmaValues(x.ctx, x.conn, driver.LevelLocal)
	for _, name := range x.pragmas {
		if err == nil && values[name] != stateless.ProtectiveValues[name] {
			x.losses.Remove(guard.Pragma(name))
		} else {
			x.losses.Add(guard.Pragma(name))
		}
	}
}
