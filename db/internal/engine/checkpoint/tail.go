package checkpoint

import (
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/writer"
	"github.com/rsqld/rsqld/db/sqlite"
)

// spaceFactor is how many times the length of the log must be free for the writer to leave a tail. The next write is
// then appended to the log instead of overwriting it. It needs twice its own size, and may be longer than the log.
const spaceFactor = 4

// longWrites is what the writer must know of the past batches to decide whether it moves a tail.
type longWrites struct {
	// written is the value of Config.Written after the last batch.
	written int64
	// isInTail reports whether a single batch has exceeded thresholds.longWrite since the last checkpoint began.
	isInTail bool
	// wasLeft reports whether the writer has left the last tail to the next checkpoint, and the database has not been
	// idle since.
	wasLeft bool
}

// noteBatch records the value of Config.Written after a batch, which is long if it has more than longFrames.
func (l *longWrites) noteBatch(written int64, longFrames int) {
	if written-l.written > int64(longFrames)*writer.FrameBytes {
		l.isInTail = true
	}
	l.written = written
}

// BeforeBatch moves the tail of the log, or leaves it to the next checkpoint. The applier calls it when no transaction
// is open.
func (c *Checkpointer) BeforeBatch(w *writer.Writer) {
	if !c.tailPending.Load() {
		return
	}
	if !c.mayLeaveTail(w) {
		c.moveTail(w)
		return
	}
	c.longWrites.wasLeft = true
	c.tailPending.Store(false)
	model.Notify(c.tailDone)
}

// BeforeLongWrite is BeforeBatch for a batch that is known to be long. It moves any tail: otherwise the log would also
// take this write, and in a load of such writes the first step would never reach its end again.
func (c *Checkpointer) BeforeLongWrite(w *writer.Writer) { c.moveTail(w) }

// mayLeaveTail reports whether the tail contains a long write that the next checkpoint can move instead. All databases
// wait while the applier moves a tail, and that of a long write takes seconds.
//
// But only this wait keeps a load that is faster than the first step from growing the log. So the writer moves the tail
// of many small batches, however long, and never leaves two tails in a row.
func (c *Checkpointer) mayLeaveTail(w *writer.Writer) bool {
	if !c.longWrites.isInTail || c.longWrites.wasLeft {
		return false
	}
	frames, moved, err := w.Conn.WALCheckpoint(sqlite.CheckpointNoop)
	if err != nil { // moveTail reports it
		return false
	}
	return frames-moved > c.thresholds.longTail && c.config.HasSpace(spaceFactor*int64(frames)*writer.FrameBytes)
}

// moveTail runs the second step if it was requested.
func (c *Checkpointer) moveTail(w *writer.Writer) {
	if !c.tailPending.Swap(false) {
		return
	}
	c.longWrites.wasLeft = false
	c.config.Views.Discard()
	_, _, err := w.Conn.WALCheckpoint(sqlite.CheckpointPassive)
	if refused := w.Conn.TakeRefusal(); err == nil {
		err = refused // no data is lost: the rows are in the log
	}
	c.Report(err)
	model.Notify(c.tailDone)
}
