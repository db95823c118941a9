package admin

import (
	"sync"

	"github.com/rsqld/rsqld/db/engine"
	"github.com/rsqld/rsqld/db/internal/fault"
)

// maxSharedExports is the maximum number of backups and dumps of a node, without those of unbound administrators.
const maxSharedExports = 8

// exportSlot is the place of one backup or dump. Each needs as much disk space as its database, so a database has few of them.
// Administrators have their own, so that no user with fewer rights can prevent a backup.
type exportSlot struct {
	database     engine.DatabaseID
	admin, bound bool
}

// shared reports whether the slot counts for maxSharedExports.
func (s exportSlot) shared() bool { return !s.admin || s.bound }

// exportSlots contains the slots that are in use.
type exportSlots struct {
	mu    sync.Mutex
	taken map[exportSlot]bool
}

// take occupies a slot until release is called.
func (e *exportSlots) take(slot exportSlot) (release func(), failed *fault.Error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	shared := 0
	for other := range e.taken {
		if other.shared() {
			shared++
		}
	}
	if e.taken[slot] || slot.shared() && shared >= maxSharedExports {
		return nil, fault.Busy("this node is making a backup or a dump for another client: retry later")
	}
	if e.taken == nil {
		e.taken = make(map[exportSlot]bool)
	}
	e.taken[slot] = true
	return func() {
		e.mu.Lock()
		defer e.mu.Unlock()
		delete(e.taken, slot)
	}, nil
}
