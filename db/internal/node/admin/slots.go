package admin

import (
	"sync"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/node/fault"
	"github.com/rsqld/rsqld/db/internal/share"
)

// maxSharedExports is the size of the pool of backups and dumps. Those of unbound administrators do not count.
const maxSharedExports = 8

// exportSlot is the place of one backup or dump. Each needs as much disk space as its database, so a user has one for each database.
// Unbound administrators have one together, outside of the pool, so that no user with fewer rights can prevent a backup.
type exportSlot struct {
	database     model.DatabaseID
	user         share.User
	admin, bound bool
}

// shared reports whether the slot counts in the pool.
func (s exportSlot) shared() bool { return !s.admin || s.bound }

// exportSlots contains the slots that are in use.
type exportSlots struct {
	pool  *share.Pool
	taken sync.Map // the keys are of type exportSlot
}

func newExportSlots() *exportSlots {
	return &exportSlots{pool: share.New(share.Exports, maxSharedExports)}
}

// take occupies a slot until release is called.
func (e *exportSlots) take(slot exportSlot) (release func(), failed *fault.Error) {
	holder := "another client of " + slot.user.Name()
	if !slot.shared() {
		slot.user, holder = share.User{}, "another client, an administrator"
	}
	if _, isTaken := e.taken.LoadOrStore(slot, nil); isTaken {
		return nil, fault.Busy("this node is making a backup or a dump for " + holder + " (pool exports): retry later")
	}
	if !slot.shared() {
		return func() { e.taken.Delete(slot) }, nil
	}
	if err := e.pool.Take(slot.user, 1); err != nil {
		e.taken.Delete(slot)
		return nil, fault.Busy(err.Error() + "; retry later")
	}
	return func() {
		e.pool.Free(slot.user, 1)
		e.taken.Delete(slot)
	}, nil
}
