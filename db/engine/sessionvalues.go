package engine

import (
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// SessionValues are values that SQLite keeps for each connection, and rsqld for each session. They are a part of
// every read, transaction and entry, and are set on the connection before it executes anything. Therefore results do
// not depend on earlier statements of the connection.
type SessionValues struct {
	// ForeignKeys reports whether foreign keys are enforced. PRAGMA foreign_keys sets it. As in SQLite, the pragma has
	// no effect inside a transaction.
	ForeignKeys bool
	// Counters are the results of last_insert_rowid(), changes() and total_changes().
	sqlite.Counters
	// LegacyAlterTable is the value of PRAGMA legacy_alter_table, which also has an effect inside a transaction.
	LegacyAlterTable bool
}

// setPragmas gives a connection the values that pragmas set. No transaction of the session has run on it yet.
func (v SessionValues) setPragmas(conn *sqlite.Conn) {
	conn.SetDeferForeignKeys(false)
	conn.SetForeignKeys(v.ForeignKeys)
	conn.SetLegacyAlterTable(v.LegacyAlterTable)
}

// NewSessionValues returns the values of a new session.
func (e *Engine) NewSessionValues() SessionValues { return e.committed.Load().limits.sessionValues() }

// sessionValues returns the values of a new session with these settings.
func (s settings) sessionValues() SessionValues { return SessionValues{ForeignKeys: s.foreignKeys} }

// Message returns the values in the form that requests, responses and entries contain.
func (v SessionValues) Message() *sqlpb.SessionValues {
	return &sqlpb.SessionValues{ForeignKeys: v.ForeignKeys, LastInsertRowid: v.LastInsertRowID, Changes: v.Changes, TotalChanges: v.TotalChanges,
		LegacyAlterTable: v.LegacyAlterTable}
}

// DecodeSessionValues returns the values of a message, or those of a new session if it is nil.
func (e *Engine) DecodeSessionValues(m *sqlpb.SessionValues) SessionValues {
	return decodeSessionValues(m, e.NewSessionValues())
}

// decodeSessionValues returns the values of a message, or fallback if it is nil.
func decodeSessionValues(m *sqlpb.SessionValues, fallback SessionValues) SessionValues {
	if m == nil {
		return fallback
	}
	return SessionValues{m.ForeignKeys, sqlite.Counters{LastInsertRowID: m.LastInsertRowid, Changes: m.Changes, TotalChanges: m.TotalChanges},
		m.LegacyAlterTable}
}

// sessionValues returns the values on the writer's connection.
func (w *writer) sessionValues() SessionValues {
	return SessionValues{w.conn.ForeignKeys(), w.conn.Counters(), w.conn.LegacyAlterTable()}
}

// sessionAfter stores the values on the writer's connection in now, and returns it, or nil if they are still those of
// before. A limit can end a statement while full-text tables write buffered changes. How many of them count then depends on
// the earlier entries of the batch, so the counters remain those of before.
func (w *writer) sessionAfter(before SessionValues, now *SessionValues) *SessionValues {
	*now = w.sessionValues()
	if w.meter.breach != nil {
		now.Counters = before.Counters
	}
	if *now == before {
		return nil
	}
	return now
}

// After returns the values after a statement outside of a transaction.
func (v SessionValues) After(p Piece) SessionValues {
	if p.ForeignKeys != nil {
		v.ForeignKeys = *p.ForeignKeys
	}
	return v.AfterInTransaction(p)
}

// AfterInTransaction returns the values after a read in a transaction.
func (v SessionValues) AfterInTransaction(p Piece) SessionValues {
	if p.LegacyAlterTable != nil {
		v.LegacyAlterTable = *p.LegacyAlterTable
	}
	return v
}
