package rqlite

import (
	"cmp"
	"slices"
	"strings"

	"github.com/rsqld/rsqld/db/driver"
)

// Without the parameter transaction, rqlite commits each statement, and thereby checks its deferred foreign keys. Here the
// statements of /db/execute are one log entry, whose deferred keys are checked at its end. If keys may be deferred, a check
// therefore precedes each further statement. It fails the entry, and the statements are then executed one by one.

// keyCheck is refused while foreign keys are violated. It makes SQLite compile its statements again, so it is sent only if needed.
const keyCheck = "PRAGMA defer_foreign_keys=checked"

// withKeyChecks returns the statements with a keyCheck between each two.
func withKeyChecks(statements []driver.Statement) []driver.Statement {
	checked := make([]driver.Statement, 0, 2*len(statements))
	for _, s := range statements {
		checked = append(checked, driver.Statement{SQL: keyCheck}, s)
	}
	return checked[1:]
}

// needsKeyChecks reports whether the statements are separate writes, and they or the schema may defer a foreign key. It errs
// towards true.
func (x *execution) needsKeyChecks() (bool, error) {
	if x.transaction || x.kind != kindExecute {
		return false, nil
	}
	if slices.ContainsFunc(x.statements, func(s driver.Statement) bool { return strings.Contains(strings.ToLower(s.SQL), "defer") }) {
		return true, nil
	}
	results, err := x.conn.Execute(x.ctx, driver.Request{Level: driver.LevelLinearizable,
		SQL: "SELECT 1 FROM sqlite_schema WHERE type = 'table' AND sql LIKE '%deferred%' LIMIT 1"})
	if err != nil {
		return false, err
	}
	found := results.NextResult() && results.Next()
	return found, cmp.Or(results.Err(), results.Close())
}
