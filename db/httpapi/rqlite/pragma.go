package rqlite

import (
	"fmt"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/httpapi/internal/stateless"
	"github.com/rsqld/rsqld/db/sqltext"
)

// rqlite keeps a pragma for all later requests to a node. Here it ends with its request, so the node refuses what depends on it.

const foreignKeys = "foreign_keys"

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

func (x *execution) foreignKeys() stateless.Pragma {
	return stateless.Pragma{Database: x.conn.Database(), Name: foreignKeys}
}

// checkPragmas returns an error if the statements change a pragma for later requests, or drop a table whose rebuild an earlier
// request has begun with foreign keys off.
func (x *execution) checkPragmas() error {
	if err := stateless.CheckPragmas(x.ctx, x.conn, x.each); err != nil {
		return err
	}
	for statement := range x.each {
		if x.setsForeignKeys = sqltext.SetsForeignKeys(statement); x.setsForeignKeys {
			break
		}
		table, drops := stateless.DroppedTable(statement)
		if !drops {
			continue
		}
		if _, isLost := x.losses.Get(x.foreignKeys()); !isLost {
			continue
		}
		switch child, err := stateless.ChildOfRebuilt(x.ctx, x.conn, table, true); {
		case err != nil:
			return err
		case child != "":
			return fmt.Errorf("dropping the table %q would delete or change rows of %q, because PRAGMA foreign_keys=off has ended with "+
				"its request; %w: send the pragma in this request too, or PRAGMA foreign_keys=on if the rows should change",
				table, child, stateless.ErrNotKept)
		}
	}
	return nil
}

// notePragmas records whether the request ends with foreign keys off. If that is unknown, it counts as so.
func (x *execution) notePragmas() {
	if !x.setsForeignKeys {
		return
	}
	if rows, err := stateless.QueryTextsAt(x.ctx, x.conn, driver.LevelLocal, "PRAGMA "+foreignKeys); err == nil && rows[0][0] == "1" {
		x.losses.Remove(x.foreignKeys())
	} else {
		x.losses.Add(x.foreignKeys(), true)
	}
}
