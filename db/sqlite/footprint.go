package sqlite

import (
	"iter"

	lib "modernc.org/sqlite/lib"
)

// frameHeader is the size in bytes that a page has more in the write-ahead log.
const frameHeader = 24

// Footprint describes the files of the main database as a commit of the open transaction would leave them, in bytes.
type Footprint struct {
	// Size is that of the database after a checkpoint. The transaction has added Growth to it.
	Size, Growth int64
	// Log is the used part of the write-ahead log. The transaction has added Changed to it. A page counts twice if it
	// has changed again after it had left the cache.
	Log, Changed int64
}

// pager returns the pager of the main database. It is nil with Options.Basic.
func (c *Conn) pager() (_ *lib.TPager, pages int64) {
	if c.db == 0 || c.basic {
		return nil, 0
	}
	tree := c.mainTree()
	return at[lib.TPager](tree.FpPager), int64(tree.FnPage)
}

func (c *Conn) mainTree() *lib.TBtShared {
	return at[lib.TBtShared](at[lib.TBtree](at[lib.TDb](*c.lib.Databases.of(c.db)).FpBt).FpBt)
}

// Extent returns Size and Growth of the Footprint in constant time.
func (c *Conn) Extent() (size, growth int64) {
	p, pages := c.pager()
	if p == nil {
		return 0, 0
	}
	if p.FeState >= lib.PAGER_WRITER_LOCKED {
		growth = max(0, pages-int64(p.FdbOrigSize))
	}
	return pages * p.FpageSize, growth * p.FpageSize
}

// Footprint executes no SQL, so callbacks may call it.
func (c *Conn) Footprint() (f Footprint) {
	f.Size, f.Growth = c.Extent()
	p, _ := c.pager()
	if p == nil || p.FpWal == 0 || p.FeState < lib.PAGER_WRITER_LOCKED {
		return f
	}
	frames, committed := c.logFrames(p)
	for range dirtyPagesOf(p) {
		frames++
	}
	f.Log, f.Changed = frames*(p.FpageSize+frameHeader), (frames-committed)*(p.FpageSize+frameHeader)
	return f
}

// dirtyPagesOf returns the numbers of the changed pages in a pager's cache.
func dirtyPagesOf(p *lib.TPager) iter.Seq[uint32] {
	return func(yield func(uint32) bool) {
		page := at[lib.TPCache](p.FpPCache).FpDirty
		for page != 0 && yield(at[lib.TPgHdr](page).Fpgno) {
			page = at[lib.TPgHdr](page).FpDirtyNext
		}
	}
}

// logFrames returns the length of the write-ahead log with and without the frames of the open write transaction.
func (c *Conn) logFrames(p *lib.TPager) (frames, committed int64) {
	frames = int64(*c.lib.Extended.Frames.of(p.FpWal))
	if c.IsPrivate() { // it writes none, and the shared header belongs to the writer
		return frames, frames
	}
	shared := at[lib.TWalIndexHdr](*at[uintptr](*c.lib.Extended.WALIndex.of(p.FpWal)))
	return frames, int64(shared.FmxFrame)
}

// hasSpilled reports whether changed pages of the open transaction have left the cache.
func (c *Conn) hasSpilled(p *lib.TPager) bool {
	frames, committed := c.logFrames(p)
	return frames != committed
}
