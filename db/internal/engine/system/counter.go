package system

import (
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/sqlite"
)

// A counter is a row of _rsqld_sessions whose id has one byte, so that it belongs to no session. It is in this table
// because programs with earlier execution versions ignore it there. Its value is in the column seq, and a second number
// in entry.
type counter byte

const (
	// ceilingCounter is the size up to which deletions may grow the database. The second number is the limit for which
	// it applies.
	ceilingCounter counter = iota + 1
	// resultsCounter is at least the total size of the long results. The second number is 1 if it was stored as the
	// exact total.
	resultsCounter
	// failedCounter is the index of the newest Failure.
	failedCounter
)

// readCounter returns zeros for a counter that is not stored.
func (t *Tables) readCounter(c counter) (value, second int64, err error) {
	err = model.Query(t.Conn, "SELECT seq, entry FROM _rsqld_sessions WHERE id = ?", func(stmt *sqlite.Stmt) error {
		value, second = stmt.ColumnInt64(0), stmt.ColumnInt64(1)
		return nil
	}, []byte{byte(c)})
	return value, second, err
}

// storeCounter stores a counter. It expires like a result that was stored at the age.
func (t *Tables) storeCounter(c counter, value, second, age int64) error {
	return model.Exec(t.Conn, "INSERT OR REPLACE INTO _rsqld_sessions VALUES (?, ?, 0, 0, ?, ?, x'')", []byte{byte(c)},
		value, second, age)
}
