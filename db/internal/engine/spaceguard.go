package engine

import (
	"errors"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/txn"
	"github.com/rsqld/rsqld/db/internal/engine/writer"
	"github.com/rsqld/rsqld/db/sqlite"
)

// A new page is on the disk twice until SQLite's write-ahead log is truncated, and a read keeps the log from being
// truncated. If the log grew until the disk is full, the checkpoint could never finish and the node could apply no
// further entry, not even a deletion. The applier therefore empties the log while that is still possible, and ends the
// reads that prevent it.

const (
	// guardStep is the number of written bytes between two checks of the disk.
	guardStep = 1 << 20
	// guardShare is the part of the reserve that the write-ahead log may always use, so that reads continue on a full
	// disk.
	guardShare = 4
	// guardGraceMillis is the time that reads have to end by themselves. No entries are applied meanwhile.
	guardGraceMillis = 250
)

// spaceGuard is the state of guardSpace.
type spaceGuard struct {
	// checked is the value of Engine.Written at the last check, and starved reports whether a batch has failed since
	// then because the disk was full. Both are guarded by the writer's lock.
	checked int64
	starved bool
}

const errCrowded model.Interruption = "the disk of this node has no space for the writes that followed the start of " +
	"the read (limit disk.reserve): repeat the read, or free space on the disk"

// guardSpace empties the write-ahead log if the disk is getting too small for it. A failure loses no data and is only
// logged. No transaction may be open.
func (e *Engine) guardSpace(h *txn.Hold) {
	g := &e.guard
	if !g.starved && e.Written()-g.checked < guardStep {
		return
	}
	if g.starved {
		e.disk.EndScratches(errCrowded)
	}
	needed := g.starved || e.logCrowds(h)
	g.checked, g.starved = e.Written(), false
	if !needed {
		return
	}
	e.txns.Views().Discard()
	e.checkpointer.Interrupt()
	err := errors.Join(e.checkpointer.Disconnect(), h.Writer().EmptyLog(guardGraceMillis))
	if model.SQLiteCode(err) == sqlite.CodeBusy {
		e.log.Warn("ending the reads of this node: they keep the write-ahead log of SQLite, " +
			"for which the disk has no more space")
		e.disk.EndScratches(errCrowded) // a job keeps the log while it saves the pages in it
		err = e.alone(h, errCrowded, func() error { return h.Writer().EmptyLog(guardGraceMillis) })
	}
	e.checkpointer.Report(err)
}

// logCrowds reports whether the write-ahead log is larger than the space that a checkpoint would leave besides the
// reserve. Then there is still room for a batch that is as large as the log.
func (e *Engine) logCrowds(h *txn.Hold) bool {
	logBytes := int64(h.Writer().LogFrames()) * writer.FrameBytes
	if logBytes < e.config.Reserve/guardShare {
		return false
	}
	free, err := e.disk.Free()
	return err == nil && logBytes > free-e.config.Reserve // a node that cannot learn its space logs that
}

// Suspend makes Apply return why, until resume is called or a snapshot is installed. A node whose next entry fills the
// disk calls it, so that further attempts do not take the space of a snapshot. Suspend frees what the last attempt has
// written.
func (e *Engine) Suspend(why error) (resume func()) {
	h := e.txns.Lock(txn.End)
	defer h.Unlock()
	e.suspended.Store(&why)
	if e.reopen(h) == nil { // otherwise the next Apply returns the error
		e.guardSpace(h)
	}
	return func() { e.suspended.CompareAndSwap(&why, nil) }
}
