package rehearsal

import (
	"os"
	"time"

	"github.com/rsqld/rsqld/db/internal/engine/files"
	"github.com/rsqld/rsqld/db/internal/engine/room"
	"github.com/rsqld/rsqld/db/internal/engine/writer"
	"github.com/rsqld/rsqld/db/sqlite"
)

// writebackBytes is the growth of the write-ahead log after which its pages are sent to the disk. Otherwise the first
// sync after the commit would delay those of the Raft log for seconds.
const writebackBytes = 4 << 20

// watch has the disk checked in each interval until stop is closed. That is left to the writer, because an outdated
// footprint makes a runaway write look small enough to take the change feeds. But a few steps of SQLite can write much,
// so watch checks by itself if the writer has missed an interval.
func (r *Rehearsal) watch(stop <-chan struct{}) {
	config := &r.runner.config
	ticker := time.NewTicker(room.Interval)
	defer ticker.Stop()
	for sent := r.logSize; ; {
		select {
		case <-ticker.C:
		case <-stop:
			return
		}
		if wasMissed := r.isCheckDue.Swap(true); wasMissed {
			r.checkRoom()
		}
		if size, err := config.Room.LogSize(); err == nil && size-sent >= writebackBytes {
			sent = size
			if err := files.StartWriteback(config.Room.LogFile()); err != nil {
				config.Log.Debug("the next checkpoint has to write the whole write-ahead log of SQLite", "err", err)
			}
		}
	}
}

// measure cancels a write that is far too large for its database, and checks the disk if that is due. Only the
// goroutine of the writer may call it.
func (r *Rehearsal) measure(w *writer.Writer) {
	if err := w.CheckExcess(); err != nil {
		r.cancel(err)
	}
	if r.isCheckDue.Swap(false) {
		r.footprint.Store(new(w.Conn.Footprint()))
		r.checkRoom()
	}
}

// checkRoom cancels a rehearsal whose newest footprint does not fit on the disk.
func (r *Rehearsal) checkRoom() {
	if r.ctx.Err() != nil {
		return // nothing must give way to it any more
	}
	var newest sqlite.Footprint
	if measured := r.footprint.Load(); measured != nil {
		newest = *measured
	}
	if err := r.runner.config.Room.Check(newest, r.options.UsesReserve); err != nil {
		r.cancel(err)
	}
}

// releaseLog frees the space of frames that were rolled back. SQLite would keep it until no read uses the log. The
// caller holds the writer's lock, and nothing was committed since the rehearsal began.
func (r *Rehearsal) releaseLog() error {
	space := r.runner.config.Room
	if size, err := space.LogSize(); err != nil || size <= r.logSize {
		return err
	}
	return os.Truncate(space.LogFile(), r.logSize)
}
