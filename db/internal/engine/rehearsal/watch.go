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

// watch checks the disk until stop is closed, and cancels a rehearsal that does not fit. It has its own goroutine,
// because a few steps of SQLite can write much.
func (r *Rehearsal) watch(stop <-chan struct{}) {
	config := &r.runner.config
	ticker := time.NewTicker(room.Interval)
	defer ticker.Stop()
	var newest sqlite.Footprint
	for sent := r.logSize; ; {
		select {
		case <-ticker.C:
		case <-stop:
			return
		}
		if measured := r.footprint.Swap(nil); measured != nil {
			newest = *measured
		}
		if err := config.Room.Check(newest, r.options.UsesReserve); err != nil {
			r.cancel(err)
			return
		}
		if size, err := config.Room.LogSize(); err == nil && size-sent >= writebackBytes {
			sent = size
			if err := files.StartWriteback(config.Room.LogFile()); err != nil {
				config.Log.Debug("the next checkpoint has to write the whole write-ahead log of SQLite", "err", err)
			}
		}
	}
}

// measure gives watch its next footprint, and cancels a write that is far too large for its database. Only the
// goroutine of the writer may call it.
func (r *Rehearsal) measure(w *writer.Writer) {
	if err := w.CheckExcess(); err != nil {
		r.cancel(err)
	}
	if r.footprint.Load() == nil {
		r.footprint.Store(new(w.Conn.Footprint()))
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
