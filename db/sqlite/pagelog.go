package sqlite

import (
	"slices"
	"sync/atomic"
)

// recentFrames is the number of frames whose pages a PageLog knows exactly.
const recentFrames = 1 << 12

// PageLog tells private transactions which pages the writer of their file has changed. Any goroutine may use it.
type PageLog struct {
	watch *pageWatch
	// newest follows watch.frames, and committed is its value after the last commit.
	newest, committed atomic.Uint64
	// recent is a ring with the page of each frame. In a large file, too many pages share a slot of watch.
	recent [recentFrames]atomic.Uint32
}

// PageLog returns the log of a writer with a commit hook, which lasts until ForgetPages. It is nil if the file can have
// no private transactions.
func (c *Conn) PageLog() *PageLog {
	if c.lib.Extended.Private == (Private{}) || !c.beginWatch() {
		return nil
	}
	w := c.vfs.pages
	if p, _ := c.pager(); w.log == nil && p.FpWal != 0 && !c.hasSpilled(p) {
		w.log = &PageLog{watch: w}
		c.noteCommit()
	}
	return w.log
}

// note precedes the write of a frame.
func (l *PageLog) note(frame uint64, page uint32) {
	l.newest.Store(frame)
	l.recent[frame%recentFrames].Store(page)
}

// noteCommit is called when each frame so far is visible to readers, or was rolled back.
func (c *Conn) noteCommit() {
	if c.vfs != nil && c.vfs.pages != nil && c.vfs.pages.log != nil {
		c.vfs.pages.log.committed.Store(c.vfs.pages.frames)
	}
}

// Frames returns the position of the last commit, in written pages.
func (l *PageLog) Frames() uint64 { return l.committed.Load() }

// hasWritten reports whether a page may have been written after a result of Frames.
func (l *PageLog) hasWritten(page uint32, since uint64) bool {
	last := l.watch.written[slotOf(page)].Load()
	for frame := min(last, since+recentFrames); frame > since; frame-- {
		if l.recent[frame%recentFrames].Load() == page {
			return true
		}
	}
	return last > since && l.newest.Load()-since > recentFrames || l.watch.isOver.Load()
}

// CachedChanges returns the sorted numbers of the changed pages that the open transaction has not written yet. They
// include those of statements that it has undone.
func (c *Conn) CachedChanges() (pages []uint32) {
	p, _ := c.pager()
	return slices.Sorted(dirtyPagesOf(p))
}
