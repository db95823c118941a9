package model

import "fmt"

// Class determines how a statement is executed.
type Class uint8

const (
	// Empty is a text without a statement.
	Empty Class = iota
	// Read is a statement that changes nothing. It can run on a reader of any node.
	Read
	// Write is a statement that must be replicated by the log.
	Write
)

func (c Class) String() string {
	switch c {
	case Empty:
		return "empty"
	case Read:
		return "read"
	case Write:
		return "write"
	}
	return fmt.Sprintf("Class(%d)", uint8(c))
}

// Piece is one statement of a text.
type Piece struct {
	// SQL is the unchanged text of the statement.
	SQL   string
	Class Class
	// Parameters contains the name of each parameter without its prefix character, in the order of their numbers. The
	// name is empty for "?" and "?NNN", and for numbers that the statement does not use.
	Parameters []string
	// ForeignKeys is the new value of [SessionValues].ForeignKeys if the statement is executed outside of a
	// transaction, or nil if it does not change the value.
	ForeignKeys *bool
	// KeySwitches is the change of [SessionValues].Switches that takes effect together with ForeignKeys.
	KeySwitches SwitchChange
	// LegacyAlterTable is the new value of [SessionValues].LegacyAlterTable, or nil.
	LegacyAlterTable *bool
	// Switches is the change of [SessionValues].Switches.
	Switches SwitchChange
	// Columns are the columns of the result. They are nil if the statement returns no rows.
	Columns []Column
	// IsExplain reports whether the statement is an EXPLAIN or EXPLAIN QUERY PLAN.
	IsExplain bool
	// ChangesSchema reports whether the statement changes the schema, which following statements may need to compile.
	ChangesSchema bool
	// UsesDatabase reports whether SQLite needs a transaction for the statement, unlike for SELECT 1 or EXPLAIN.
	UsesDatabase bool
	// Scans reports whether the statement is a write that reads or deletes a whole table or index.
	Scans bool
	// Optional reports whether the statement is a write that a client which may only read executes as a read without
	// effect. Programs send PRAGMA optimize on all their connections.
	Optional bool
	// Vacuum reports whether the statement is a VACUUM. An entry cannot contain it.
	Vacuum bool
}

// SetsSession reports whether the statement sets a value of the session. It then reads nothing of the database.
func (p Piece) SetsSession() bool {
	return p.ForeignKeys != nil || p.LegacyAlterTable != nil || p.Switches.Any()
}
