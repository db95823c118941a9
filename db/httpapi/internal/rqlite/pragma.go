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
	for statement := range x.each {
		x.setsLegacy = x.setsLegacy || sqltext.PragmaWithValue(statement) == "legacy_alter_table"
		if h := sqltext.ParseHead(statement); h.HasNewName && !x.setsLegacy && x.losses.has(x.conn.Database()) {
			return fmt.Errorf("renaming the table %q may change views and triggers, because PRAGMA legacy_alter_table=on "+
				"has ended with its request; %w: send the pragma in this request too, or PRAGMA legacy_alter_table=off",
				h.Name, stateless.ErrNotKept)
		}
	}
	return nil
}

// notePragmas records whether PRAGMA legacy_alter_table ends while it is on. An unknown value counts as on.
func (x *execution) notePragmas() {
	if !x.setsLegacy {
		return
	}
	values, err := stateless.PragmaValues(x.ctx, x.conn, driver.LevelLocal, driver.Statement{SQL: "PRAGMA legacy_alter_table"})
	x.losses.note(x.conn.Database(), err != nil || values[0] != int64(0))
}
