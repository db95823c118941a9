package room

import "github.com/rsqld/rsqld/db/sqlite"

// Watch checks the space of one write while it runs. Only the writer can measure its footprint, so that is always
// outdated. To decide who gives way, a Watch adds what the disk has lost since. Otherwise a runaway write would look
// small, and take the change feeds for the space that it has just filled itself.
type Watch struct {
	room        *Room
	usesReserve bool
	// newest is the last footprint, and lost is the space that the disk has lost since.
	newest sqlite.Footprint
	lost   int64
	// free is the free space after the previous check.
	free int64
}

// Watch returns the Watch for a write that begins.
func (r *Room) Watch(usesReserve bool) *Watch {
	w := &Watch{room: r, usesReserve: usesReserve}
	w.free = w.freeNow()
	return w
}

// Check is Room.Check. measured is a footprint that was taken after the previous check, or nil if there is none.
func (w *Watch) Check(measured *sqlite.Footprint) error {
	if measured != nil {
		w.newest, w.lost = *measured, 0
	}
	w.lost += max(0, w.free-w.freeNow())
	err := w.room.check(w.newest, w.lost, w.usesReserve)
	w.free = w.freeNow() // holders may have released space
	return err
}

// freeNow ignores what is promised, because a running write has no promise.
func (w *Watch) freeNow() int64 {
	free, err := w.room.Disk.FreeSpace(w.room.Disk.Dir)
	if err != nil {
		return w.free // a node that cannot learn its space logs that
	}
	return free
}
