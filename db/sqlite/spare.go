package sqlite

import (
	"math/bits"

	"modernc.org/libc"
)

// libc's allocator has one mutex for the process, and a function such as lower() needs a block for each row. So each
// connection with an account keeps some small blocks that it has freed. They remain charged to its first account.

const (
	// largestSpareClass admits the blocks of cached pages.
	largestSpareClass = 13
	// classBytes is the size of the blocks that a connection keeps of one class, unless that is less than classBlocks.
	classBytes, classBlocks = 4 << 10, 4
)

// spareList contains blocks that occupy the same power of two. Each begins with the address of the next one.
type spareList struct {
	first uintptr
	count int
}

// sparesOf returns the list for blocks of n bytes and its capacity, or nil if none are kept. t may be nil.
func (t *thread) sparesOf(n int32) (_ *spareList, capacity int) {
	class := bits.Len(uint(n) + smallHeader - 1)
	if t == nil || n <= 0 || class > largestSpareClass {
		return nil, 0
	}
	return &t.spares[class], max(classBytes>>class, classBlocks)
}

// takeSpare returns a block of n bytes, or 0.
func (t *thread) takeSpare(n int32) uintptr {
	list, _ := t.sparesOf(n)
	if list == nil || list.count == 0 {
		return 0
	}
	p := list.first
	list.first, list.count = *at[uintptr](p), list.count-1
	*headerOf(p) = t.home<<32 | uint64(n)
	return p
}

// keepSpare reports whether it has kept a block that SQLite frees.
func (t *thread) keepSpare(p uintptr) bool {
	header := *headerOf(p)
	list, capacity := t.sparesOf(int32(header))
	if list == nil || list.count == capacity || header>>32 != t.home {
		return false
	}
	*at[uintptr](p) = list.first
	list.first, list.count = p, list.count+1
	return true
}

// freeSpares returns all kept blocks to libc.
func (t *thread) freeSpares(tls *libc.TLS) {
	for class := range t.spares {
		for p := t.spares[class].first; p != 0; {
			next := *at[uintptr](p)
			returnBlock(tls, p)
			p = next
		}
	}
	clear(t.spares[:])
}
