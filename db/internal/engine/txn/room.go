package txn

import (
	"time"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/policy"
	"github.com/rsqld/rsqld/db/internal/engine/room"
	"github.com/rsqld/rsqld/db/internal/engine/writer"
)

// spaceWatch is the state of the checks of the disk during a transaction.
type spaceWatch struct {
	// checked is the time that the watched statements had taken at the last check.
	checked time.Duration
	// text is that of the running write, and empty for reads.
	text string
}

// hasRoom is spaceWatch.check during a write.
func (t *Transaction) hasRoom(w *writer.Writer) bool {
	return !w.Follows(model.RehearsedWrites) || t.effort.space.check(t, w, t.effort.elapsed())
}

// check measures the disk if that is due, and ends a transaction that has taken too much. Deletes may
// use the reserve of the disk, and so may reads, which find the rows to delete.
func (s *spaceWatch) check(t *Transaction, w *writer.Writer, computed time.Duration) bool {
	err := w.CheckExcess()
	if err == nil && computed-s.checked >= room.Interval {
		s.checked = computed
		space, footprint := t.m.config.Room, w.Conn.Footprint()
		err = space.Check(footprint, false)
		if err != nil && (s.text == "" || policy.TextOnlyDeletes(s.text)) {
			err = space.Check(footprint, true)
		}
	}
	if err != nil {
		t.markEnded(err)
	}
	return err == nil
}

// Need returns the disk space in bytes that the entry of the transaction takes. The caller must have called Finish.
func (t *Transaction) Need() uint64 { return room.Need(t.footprint) }
