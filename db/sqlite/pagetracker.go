package sqlite

import (
	"slices"

	"modernc.org/libc"
	lib "modernc.org/sqlite/lib"
)

// pageTracker lists the pages that a statement of a private transaction fetches. If the writer has changed none of
// them since the snapshot, the statement would have had the same result there.
type pageTracker struct {
	// During TrackPages, get replaces the method baseGet. Otherwise baseGet is 0.
	get     getMethod
	baseGet uintptr
	fetched []fetchedPage
}

type fetchedPage struct {
	number uint32
	// kind is the first byte of the page (https://sqlite.org/fileformat2.html#b_tree_pages), or 0 if it is not known.
	kind byte
}

const indexLeafKind, tableLeafKind = 10, 13

func (k *pageTracker) fetch(tls *libc.TLS, pager uintptr, page uint32, out uintptr, flags int32) int32 {
	rc := function[getMethod](k.baseGet)(tls, pager, page, out, flags)
	if rc == lib.SQLITE_OK {
		k.note(fetchedPage{page, *at[byte](at[lib.TPgHdr](*at[uintptr](out)).FpData)})
	}
	return rc
}

func (k *pageTracker) note(page fetchedPage) {
	if k.baseGet != 0 {
		k.fetched = append(k.fetched, page)
	}
}

// TrackPages notes the pages that a private transaction fetches until end is called, and forgets earlier ones.
func (c *Conn) TrackPages() (end func()) {
	k := &c.vfs.private.tracker
	p, _ := c.pager()
	k.get = k.fetch
	k.baseGet, p.FxGet, k.fetched = p.FxGet, pointer(k.get), k.fetched[:0]
	return func() {
		if p.FxGet == pointer(k.get) { // SQLite replaces it after an error of the disk
			p.FxGet = k.baseGet
		}
		k.baseGet = 0
	}
}

// FetchedWritten reports whether the writer may have written one of the tracked pages since the snapshot.
func (c *Conn) FetchedWritten() bool {
	v := c.vfs.private
	return slices.ContainsFunc(v.tracker.fetched, func(p fetchedPage) bool { return v.log.hasWritten(p.number, v.frames) })
}

// FetchedAny reports whether one of the tracked pages is in a sorted list.
func (c *Conn) FetchedAny(pages []uint32) bool {
	return slices.ContainsFunc(c.vfs.private.tracker.fetched, func(p fetchedPage) bool { return p.isIn(pages) })
}

func (p fetchedPage) isIn(sorted []uint32) bool {
	_, found := slices.BinarySearch(sorted, p.number)
	return found
}

// TrackOnlyLookups follows an INSERT, and forgets the tracked pages that only gave its rows a place. The leaves in which
// it may have looked for a key remain: those that the transaction has not changed, and with a unique key those of all
// indexes.
func (s *Stmt) TrackOnlyLookups() {
	k, changed, hasUniqueKey := &s.c.vfs.private.tracker, s.c.CachedChanges(), false
	for program := range s.programs() {
		hasUniqueKey = hasUniqueKey || slices.ContainsFunc(program, func(o operation) bool {
			return o.opcode == lib.OP_NoConflict
		})
	}
	k.fetched = slices.DeleteFunc(k.fetched, func(p fetchedPage) bool {
		if p.kind == indexLeafKind {
			return !hasUniqueKey && p.isIn(changed)
		}
		return p.kind != tableLeafKind || p.isIn(changed)
	})
}
