package system

import (
	"fmt"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/sqlite"
)

// An index orders the rows of _rsqld_sessions by their age, the long results apart from the others. So an entry finds
// those that have expired, or that must make room, without reading the rest. Each file gets the index with its first
// entry under the rule OrderedResults. SQLite keeps it current in earlier versions too, so a cluster can go back.
//
// An entry removes only a few rows, and the others outlive their hour. Therefore the result of a key is ignored after
// that time. The ring is not swept at all: if it lost the newest write of a session while an older row remains, a late
// retry would be taken for the next write.

const (
	orderIndex = "_rsqld_sessions_order"
	// isLong is 1 for a result of more than ShortResultBytes, and otherwise 0.
	isLong      = "(length(result) > 256)"
	createOrder = "CREATE INDEX " + orderIndex + " ON _rsqld_sessions(" + isLong + ", age)"
	fromOrder   = " FROM _rsqld_sessions INDEXED BY " + orderIndex + " WHERE " + isLong

	// Every expiryInterval entries, at most expiryRows rows are removed. An entry adds at most two.
	expiryInterval = 64
	expiryRows     = 4 * expiryInterval
)

// ordersResults reports whether an execution version follows the rule OrderedResults. Version 0 does not, because the
// logs of all releases begin with it.
func ordersResults(version uint32) bool { return version >= uint32(model.OrderedResults) }

// orderResults creates the index unless the file has it. That ends the batch, after which the size of the content is
// measured again, because the schema is a part of it.
func (t *Tables) orderResults() error {
	if t.State.hasOrder || !ordersResults(t.State.Execution.Version) {
		return nil
	}
	t.onSchemaChange()
	t.changed, t.State.Unsettled = true, true
	if err := t.Conn.Exec(createOrder); err != nil {
		return fmt.Errorf("indexing the stored results: %w", err)
	}
	return nil
}

// expire removes some of the rows whose lifetime has ended. It does so at the same entries on every replica.
func (t *Tables) expire(entry model.Entry) error {
	beginsPeriod := entry.Command != nil && t.session.beginsPeriod
	if !beginsPeriod && (t.State.entries+1)%expiryInterval != 0 {
		return nil
	}
	const sql = "DELETE FROM _rsqld_sessions WHERE id IN (SELECT id" + fromOrder + " IN (0, 1) AND age < ? " +
		"ORDER BY " + isLong + ", age, id LIMIT +?) RETURNING length(result)"
	var freed int64
	err := model.Query(t.Conn, sql, func(stmt *sqlite.Stmt) error {
		freed += longBytes(stmt.ColumnInt64(0))
		return nil
	}, t.State.Age-int64(SessionLifetime), int64(expiryRows))
	if err != nil || freed == 0 {
		return err
	}
	total, isExact, err := t.readCounter(resultsCounter)
	if err != nil || isExact == 0 {
		return err
	}
	return t.storeLongTotal(total - freed)
}

// displace makes room for the result of size bytes that replaces the row of a session. It frees at most twice that
// size, so the total approaches a lowered bound gradually.
func (t *Tables) displace(session []byte, size int64) error {
	growth := longBytes(size)
	err := model.Query(t.Conn, "SELECT length(result) FROM _rsqld_sessions WHERE id = ?", func(stmt *sqlite.Stmt) error {
		growth -= longBytes(stmt.ColumnInt64(0))
		return nil
	}, session)
	if err != nil || growth == 0 {
		return err
	}
	total, err := t.longTotal()
	if err != nil {
		return err
	}
	room := max(t.State.resultsBound(), total-growth)
	for total+growth > room {
		freed, err := t.shortenOldest(session)
		if err != nil {
			return err
		}
		total -= freed
		if freed == 0 { // an earlier version has removed rows without subtracting them
			return t.storeLongTotal(longBytes(size))
		}
	}
	return t.storeLongTotal(total + growth)
}

// shortenOldest shortens the oldest long result except that of a session. It returns the former size, or 0 if there is
// none.
func (t *Tables) shortenOldest(except []byte) (size int64, err error) {
	const sql = "SELECT id, length(result)" + fromOrder + " = 1 AND id <> ? ORDER BY age, id LIMIT 1"
	var session []byte
	err = model.Query(t.Conn, sql, func(stmt *sqlite.Stmt) error {
		session, size = stmt.ColumnBytes(0, nil), stmt.ColumnInt64(1)
		return nil
	}, except)
	if err != nil || size == 0 {
		return 0, err
	}
	return size, t.shortenResultOf(session)
}

// longBytes returns what a result of a size adds to the total of the long ones.
func longBytes(size int64) int64 {
	if size <= ShortResultBytes {
		return 0
	}
	return size
}

// longTotal returns the total size of the long results. It adds them up unless the counter is exact.
func (t *Tables) longTotal() (int64, error) {
	total, isExact, err := t.readCounter(resultsCounter)
	if err != nil || isExact == 1 {
		return total, err
	}
	return model.QueryInt(t.Conn, "SELECT sum(length(result))"+fromOrder+" = 1")
}

func (t *Tables) storeLongTotal(total int64) error {
	return t.storeCounter(resultsCounter, total, 1, t.State.Age)
}
