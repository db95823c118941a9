package txn

import (
	"time"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/policy"
	"github.com/rsqld/rsqld/db/internal/engine/writer"
)

// RoomInterval is the time between two checks of the disk, in which a write adds a few MiB.
const RoomInterval = 20 * time.Millisecond

// Room returns an error if a write has taken too much disk space. usesReserve reports that the write may free space.
type Room func(usesReserve bool) error

// spaceWatch is the state of the checks of the disk during a transaction.
type spaceWatch struct {
	// room is nil until the first check. checked is the time that the watched statements had taken at the last one.
	room    Room
	checked time.Duration
	// text is that of the running write, and empty for reads.
	text string
}

// hasRoom is spaceWatch.check during a write.
func (t *Transaction) hasRoom(w *writer.Writer) bool {
	computed := t.computed + time.Since(t.writingSince) // only this goroutine changes them
	return !w.Follows(model.RehearsedWrites) || t.space.check(t, w, computed)
}

// check measures the disk if that is due, and ends a transaction that has taken too much. Deletes may
// use the reserve of the disk, and so may reads, which find the rows to delete.
func (s *spaceWatch) check(t *Transaction, w *writer.Writer, computed time.Duration) bool {
	if computed-s.checked < RoomInterval {
		return true
	}
	s.checked = computed
	var err error
	if s.room == nil {
		s.room, err = t.m.config.NewRoom(w)
	} else if err = s.room(false); err != nil && (s.text == "" || policy.TextOnlyDeletes(s.text)) {
		err = s.room(true)
	}
	if err != nil {
		t.markEnded(err)
	}
	return err == nil
}
