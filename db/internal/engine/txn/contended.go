package txn

import (
	"slices"
	"time"

	"github.com/rsqld/rsqld/db/sqltext"
)

// After OrderIDs, a transaction has a conflict if another insert commits between its own insert and its commit. The
// caller lets inserts take turns, but that is only advice: a wait ends after some time, and triggers and exclusive
// transactions do not wait at all. A long transaction could thus fail on every attempt, and a program that was written
// for a file never asks for the lock instead.
//
// So a table is contended after turns have failed in it, and such a transaction keeps the write lock from its insert
// into a contended table on. Doing so for all tables would be simpler, but no two inserts could overlap then.

const (
	// contendedTime is how long a table stays contended. The lock hides whether the cause persists. If it does, one
	// transaction fails in each such period.
	contendedTime = 5 * time.Minute
	// ShortestTurn is the time for which all inserts that take turns wait for a transaction.
	ShortestTurn = 500 * time.Millisecond
)

// noteTarget remembers the table of a write, if it is an insert.
func (t *Transaction) noteTarget(sql string) {
	if !t.order.followsCommits {
		return
	}
	if h := sqltext.ParseHead(sql); h.Inserts() && !slices.Contains(t.order.tables, h.Name) {
		t.order.tables = append(t.order.tables, h.Name)
	}
}

// hasContendedTable reports whether the transaction has inserted into a contended table.
func (t *Transaction) hasContendedTable() bool {
	return slices.ContainsFunc(t.order.tables, func(name string) bool { return t.m.contended.has(t.tableKey(name)) })
}

// noteLostID follows a conflict over the id of an insert. An insert that has taken no turn will take one from now on,
// which is enough for a short transaction.
func (t *Transaction) noteLostID(table string, tookTurn bool) {
	if t.order.followsCommits && (tookTurn || time.Since(t.order.begun) >= ShortestTurn) {
		t.contend(table)
	}
}

func (t *Transaction) contend(table string) { t.m.contended.add(t.tableKey(table), contendedTime) }

func (t *Transaction) tableKey(name string) tableKey { return t.readSet.origin.tableKey(name) }

func (o origin) tableKey(name string) tableKey { return tableKey{sqltext.FoldName(name), o} }
