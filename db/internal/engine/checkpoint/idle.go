package checkpoint

import (
	"github.com/rsqld/rsqld/db/internal/engine/writer"
	"github.com/rsqld/rsqld/db/sqlite"
)

// IsIdle reports whether nothing was written since its last call. The caller must hold the writer's lock.
func (c *Checkpointer) IsIdle() bool {
	before := c.idleAt
	c.idleAt = c.config.Written()
	return c.idleAt == before
}

// ShrinkIdle moves the log of an idle database and truncates it. It only starts the work, and repeated calls complete
// it. The caller must hold the writer's lock.
//
// Nobody waits for it. The first step also moves the tail, which a long write may have made too long for the writer.
// Reads need not be blocked: while nothing is written, new ones keep no frame from being moved, and do not use a log
// that was moved completely.
//
// It must not be called under load. The log would outgrow the first step if the writer lost its tails.
func (c *Checkpointer) ShrinkIdle(w *writer.Writer) error {
	c.longWrites.wasLeft = false
	frames, moved, err := w.Conn.WALCheckpoint(sqlite.CheckpointNoop)
	switch {
	case err != nil:
		return err
	case moved == frames:
		return c.truncate(w)
	case c.running.Load():
		return nil
	}
	c.tailPending.Store(false)
	if !c.isKeptByRead(frames) {
		c.start(request{frames: frames, isIdle: true})
	}
	return nil
}

// isKeptByRead reports whether another checkpoint would stop where the last one did, because neither the length of the
// log nor the oldest read has changed. Even such an attempt may sort the index of the whole log.
func (c *Checkpointer) isKeptByRead(frames int) bool {
	oldest := c.config.Reads.Oldest()
	return frames == c.last.frames && oldest != 0 && oldest == c.blockingRead.Load()
}

// truncate truncates a log that was moved completely, unless a read uses it.
func (c *Checkpointer) truncate(w *writer.Writer) error {
	err := w.TruncateLog()
	if w.LogFrames() == 0 {
		c.nextFrames = c.thresholds.begin // AfterBatch would not notice the reset if the next write is long
	}
	return err
}
