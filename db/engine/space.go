package engine

import (
	"errors"
	"os"

	"github.com/rsqld/rsqld/db/internal/engine/files"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/system"
	"github.com/rsqld/rsqld/db/internal/engine/txn"
	"github.com/rsqld/rsqld/db/internal/engine/writer"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/raft"
)

// Written returns the number of bytes that commits have written since the start.
func (e *Engine) Written() int64 { return e.written.Load() }

// Unused returns how many bytes rows can take before the database file grows beyond its current size. Deleted rows
// leave such space until PRAGMA incremental_vacuum returns it. The result is negative if SQLite's write-ahead log
// contains pages for which the file must still grow. ok is false during an Apply, while the files are closed, and after
// an error of the environment.
func (e *Engine) Unused() (bytes int64, ok bool) {
	h := e.txns.Lock(txn.IfFree)
	if h == nil {
		return 0, false
	}
	defer h.Unlock()
	pages, fileBytes, ok := e.extent(h)
	return fileBytes - (pages.All-pages.Free)*sqlite.PageSize, ok
}

// extent returns the numbers of pages and the size of the file. ok is false during a large transaction and after an
// error, which the next Apply returns.
func (e *Engine) extent(h *txn.Hold) (_ writer.PageCounts, fileBytes int64, ok bool) {
	if !h.DropUnlessLarge() || h.Writer() == nil {
		return writer.PageCounts{}, 0, false
	}
	pages, err := h.Writer().Pages()
	if err != nil {
		return writer.PageCounts{}, 0, false
	}
	file, err := os.Stat(e.file())
	if err != nil {
		return writer.PageCounts{}, 0, false
	}
	return pages, file.Size(), true
}

// Shrink moves SQLite's write-ahead log to the database file without waiting for further batches, and truncates it.
// This also truncates the database file after PRAGMA incremental_vacuum has freed pages. Shrink only starts the work.
// Repeated calls complete it.
func (e *Engine) Shrink() error {
	h := e.txns.Lock(txn.Await)
	defer h.Unlock()
	if err := e.reopen(h); err != nil {
		return err
	}
	e.checkpointer.Shrink(h.Writer())
	info, err := os.Stat(e.file() + "-wal")
	if err != nil || info.Size() < leastTruncated {
		return err
	}
	return h.Writer().TruncateLog()
}

// leastTruncated is the length of SQLite's write-ahead log from which Shrink truncates it.
const leastTruncated = 1 << 20

// Trim is Shrink if the file is larger than its pages require. It does nothing while entries are applied or a large
// transaction is open.
func (e *Engine) Trim() {
	h := e.txns.Lock(txn.IfFree)
	if h == nil {
		return
	}
	defer h.Unlock()
	if pages, fileBytes, ok := e.extent(h); ok && fileBytes > pages.All*sqlite.PageSize {
		e.checkpointer.Shrink(h.Writer())
	}
}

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
	needed := g.starved || e.logCrowds(h)
	g.checked, g.starved = e.Written(), false
	if !needed {
		return
	}
	e.checkpointer.Interrupt()
	err := errors.Join(e.checkpointer.Disconnect(), h.Writer().EmptyLog(guardGraceMillis))
	if model.SQLiteCode(err) == sqlite.CodeBusy {
		e.log.Warn("ending the reads of this node: they keep the write-ahead log of SQLite, " +
			"for which the disk has no more space")
		if e.parent != nil {
			e.parent.cancelCuts(errCrowded)
		}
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
	pages, fileBytes, ok := e.extent(h)
	// the node logs that it does not know its space, and the batch returns an error of the writer
	if err != nil || !ok {
		return false
	}
	growth := max(0, pages.All*sqlite.PageSize-fileBytes)
	return logBytes > free-growth-e.config.Reserve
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

// measurement is the size of a database that a limit would apply to.
type measurement struct {
	of    measuredState
	bytes int64
}

// measuredState identifies the conditions of a measurement.
type measuredState struct {
	generation *files.Generation
	applied    raft.Index
	version    uint32
}

// knownSize returns the size that a limit applies to, if the file need not be read for it.
func (e *Engine) knownSize() (_ measurement, isKnown bool) {
	s := e.State()
	now := measuredState{e.generation.Load(), s.Base.Applied.Index, s.Execution.Version}
	if s.LimitsContent() && s.Content != (system.Content{}) {
		return measurement{now, s.Content.Bytes}, true
	}
	if last := e.measured.Load(); last != nil && last.of == now {
		return *last, true
	}
	return measurement{of: now}, false
}

// measure completes and stores a measurement. The connection must have no open transaction.
func (e *Engine) measure(conn *sqlite.Conn, m measurement) (_ int64, err error) {
	if err := model.Exec(conn, "BEGIN"); err != nil {
		return 0, err
	}
	if model.LimitedContent.In(m.of.version) {
		var c system.Content
		c, err = system.MeasureContent(conn)
		m.bytes = c.Bytes
	} else {
		m.bytes, err = system.UsedBytes(conn)
	}
	if !conn.Autocommit() {
		conn.ClearInterrupt()
		err = errors.Join(err, model.Exec(conn, "ROLLBACK"))
	}
	if err == nil {
		e.measured.Store(&m)
	}
	return m.bytes, err
}

// LimitedSize returns the size of a database that its limit applies to, also if it has no limit. It opens a closed
// database for a moment if it has not been measured since the start or since a snapshot.
func (s *Set) LimitedSize(id DatabaseID) (bytes int64, err error) {
	loaded := s.engine(id)
	wasClosed := id != DefaultID && (loaded == nil || !loaded.isOpen.Load())
	e, err := s.Engine(id)
	if err != nil {
		return 0, err
	}
	m, isKnown := e.knownSize()
	if wasClosed && (loaded == nil || !isKnown) {
		defer s.open.closeIfIdle(e)
	}
	if isKnown {
		return m.bytes, nil
	}
	err = e.reads.Inspect(func(conn *sqlite.Conn) (err error) {
		bytes, err = e.measure(conn, m)
		return err
	})
	return bytes, err
}
