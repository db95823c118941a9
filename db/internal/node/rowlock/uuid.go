package rowlock

import (
	"cmp"
	"time"

	"github.com/rsqld/rsqld/db/internal/engine/txn"
)

// A transaction that has returned a new uuid7() fails if a later value is committed first. So the inserts of such
// transactions take turns: they read and write the next UUID of their table. Other inserts never fail for that reason,
// and do not wait. Nor does anybody wait long, or a slow transaction would impose its rate on all. While inserts keep
// passing, a transaction would wait for its turn and then fail anyway, so the turns pause.

// nextID and nextUUID are the columns of the lock that inserts request.
var nextID, nextUUID = columns{1}, columns{2}

const (
	// uuidTurn is the time for which others wait after a transaction has returned its first value.
	uuidTurn = 100 * time.Millisecond
	// uuidPause is the time for which an insert takes no turns after another has passed it.
	uuidPause = 5 * time.Second
)

func (o *Owner) restOfUUIDTurn() time.Duration {
	if o.returnedUUIDAt.IsZero() {
		return uuidTurn
	}
	return uuidTurn - time.Since(o.returnedUUIDAt)
}

func (p *profile) takesUUIDTurns() bool {
	return p.returnsUUIDs && time.Since(p.overtakenAt) >= uuidPause
}

// NoteReturnedUUIDs records that the insert of a label has returned a new value of uuid7(). It precedes NoteInsert.
func (m *Manager) NoteReturnedUUIDs(o *Owner, l txn.Label) {
	m.mu.Lock()
	defer m.mu.Unlock()
	o.returnedUUIDAt = cmp.Or(o.returnedUUIDAt, time.Now())
	p, k := m.profiles[l.Text], m.byRows[l.Rows]
	if p == nil || p.returnsUUIDs || k == nil {
		return
	}
	p.returnsUUIDs = true
	for _, r := range k.held {
		if r.profile == p {
			r.mode.writes = allColumns
		}
	}
}

// noteOvertaking records that an insert of o will not wait for the transactions that have returned UUIDs.
func (k *lock) noteOvertaking(o *Owner) {
	for _, r := range k.held {
		if r.profile.returnsUUIDs && r.owner != o {
			r.profile.overtakenAt = time.Now()
		}
	}
}
