package sqlite

import (
	"slices"

	"modernc.org/libc"
	lib "modernc.org/sqlite/lib"
)

// pageTracker lists the pages that a statement of a private transaction fetches. If the writer has changed none of
// them since the snapshot, the statement would have had the same result there.
type pageTracker struct {
	readOnlyFlag int32
	// During TrackPages, the hook adds to fetched.
	getHook
	fetched []fetchedPage
	// ofIDs contains the pages of NoteReservedIDs.
	ofIDs []uint32
}

type fetchedPage struct {
	number uint32
	// kind is the first byte of the page (https://sqlite.org/fileformat2.html#b_tree_pages), or 0 if it is not known.
	kind byte
	// isReadOnly reports that its cursor cannot write.
	isReadOnly bool
}

const indexInteriorKind, tableInteriorKind, indexLeafKind, tableLeafKind = 2, 5, 10, 13

func (k *pageTracker) fetch(tls *libc.TLS, pager uintptr, page uint32, out uintptr, flags int32) int32 {
	rc := function[getMethod](k.baseGet)(tls, pager, page, out, flags)
	if rc == lib.SQLITE_OK {
		content := at[lib.TPgHdr](*at[uintptr](out)).FpData
		k.note(fetchedPage{page, *at[byte](content), flags&k.readOnlyFlag != 0})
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
	k.get, k.fetched, k.ofIDs = k.fetch, k.fetched[:0], k.ofIDs[:0]
	k.install(c)
	return func() { k.remove(c) }
}

// FetchedWritten reports whether the writer may have written one of the tracked pages since the snapshot.
func (c *Conn) FetchedWritten() bool {
	v := c.vfs.private
	return slices.ContainsFunc(v.tracker.fetched, func(p fetchedPage) bool {
		return v.log.hasWritten(p.number, v.frames)
	})
}

// FetchedAny reports whether one of the tracked pages is in a sorted list.
func (c *Conn) FetchedAny(pages []uint32) bool {
	return slices.ContainsFunc(c.vfs.private.tracker.fetched, func(p fetchedPage) bool {
		_, found := slices.BinarySearch(pages, p.number)
		return found
	})
}

// NoteReservedIDs says that the pages tracked so far have given an INSERT its ids, and that no newer row has these.
func (c *Conn) NoteReservedIDs() {
	k := &c.vfs.private.tracker
	for _, p := range k.fetched {
		k.ofIDs = append(k.ofIDs, p.number)
	}
}

// TrackOnlyLookups follows an INSERT without a query, and forgets the tracked pages that only gave its rows a place.
// Those remain in which it may have looked for a parent, a unique key or a rowid. All remain if it has a trigger, or
// if its table refers to itself.
func (s *Stmt) TrackOnlyLookups() {
	k, programs, hasUniqueKey := &s.c.vfs.private.tracker, 0, false
	noConflict := s.c.lib.Extended.Private.NoConflict
	for program := range s.programs() {
		programs++
		hasUniqueKey = slices.ContainsFunc(program, func(o operation) bool { return o.opcode == noConflict })
	}
	filled := s.Filled()
	isFilled := func(root int32) bool { return slices.Contains(filled, root) }
	if programs > 1 || slices.ContainsFunc(s.Searched(), isFilled) {
		return
	}
	isLookup := func(p fetchedPage) bool {
		switch {
		case p.kind == indexLeafKind, p.kind == indexInteriorKind: // both contain keys
			return p.isReadOnly || hasUniqueKey
		case len(k.ofIDs) == 0:
			return p.kind == tableLeafKind || p.kind == tableInteriorKind
		}
		return p.kind == tableLeafKind && p.isReadOnly && !slices.Contains(k.ofIDs, p.number)
	}
	k.fetched = slices.DeleteFunc(k.fetched, func(p fetchedPage) bool { return !isLookup(p) })
}
