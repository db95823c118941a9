package pages

import "encoding/binary"

// The types of the pages of a tree.
const indexInterior, tableInterior, indexLeaf, tableLeaf = 2, 5, 10, 13

// Offsets in the header of such a page, which follows the header of the file on page 1.
const firstFreeBlock, cellCount, contentStart, fragmentedBytes = 1, 3, 5, 7

const (
	fileHeaderSize = 100
	leafHeaderSize = 8
	pageNumberSize = 4
	// freeHeaderSize is the size of the link and the length with which a free block begins.
	freeHeaderSize = 4
)

// LocalBytes returns how many bytes of a record of a size are in its cell. The rest is in overflow pages. usable is the
// size of a page without its reserved bytes.
func LocalBytes(usable, size int, isTable bool) int {
	most, least := (usable-12)*64/255-23, (usable-12)*32/255-23
	if isTable {
		most = usable - 35
	}
	if size <= most {
		return size
	}
	if local := least + (size-least)%(usable-pageNumberSize); local <= most {
		return local
	}
	return least
}

// treePage is the usable part of a page of a table or an index.
type treePage struct {
	bytes []byte
	// header is the offset of the page's header.
	header int
}

func newTreePage(usable []byte, number int64) treePage {
	if number == 1 {
		return treePage{usable, fileHeaderSize}
	}
	return treePage{usable, 0}
}

func (p treePage) uint16At(at int) int { return int(binary.BigEndian.Uint16(p.bytes[at:])) }

func (p treePage) isInterior() bool {
	return p.bytes[p.header] == indexInterior || p.bytes[p.header] == tableInterior
}

// pointers returns where the pointers to the cells begin and end. ok is false if the header is impossible.
func (p treePage) pointers() (from, to int, ok bool) {
	if from = p.header + leafHeaderSize; p.isInterior() {
		from += pageNumberSize
	} else if kind := p.bytes[p.header]; kind != indexLeaf && kind != tableLeaf {
		return 0, 0, false
	}
	to = from + 2*p.uint16At(p.header+cellCount)
	content := p.uint16At(p.header + contentStart)
	return from, to, to <= content && content <= len(p.bytes)
}

// cell describes a cell of a page.
type cell struct {
	// end is the offset after its last byte.
	end int
	// overflow is the number of the bytes in overflow pages, and firstOverflow the first of these pages.
	overflow      int
	firstOverflow int64
}

// cellAt returns the cell that a pointer at an offset refers to. ok is false if it exceeds the page.
func (p treePage) cellAt(pointer int) (c cell, ok bool) {
	kind, at := p.bytes[p.header], p.uint16At(pointer)
	if p.isInterior() {
		at += pageNumberSize
	}
	size := 0
	if kind != tableInterior {
		size, at = p.varintAt(at)
	}
	if kind == tableInterior || kind == tableLeaf {
		_, at = p.varintAt(at) // the rowid
	}
	if size < 0 || size > maxRecord {
		return c, false
	}
	local := LocalBytes(len(p.bytes), size, kind == tableLeaf)
	if c.end, c.overflow = at+local, size-local; c.overflow > 0 {
		c.end += pageNumberSize
	}
	if c.end > len(p.bytes) {
		return c, false
	}
	if c.overflow > 0 {
		c.firstOverflow = int64(binary.BigEndian.Uint32(p.bytes[c.end-pageNumberSize:]))
	}
	return c, true
}

// maxRecord is the size of the largest record that SQLite can store.
const maxRecord = 1<<31 - 1

// varintAt returns the number at an offset, which is exact if it has at most eight bytes, and the offset after it. That
// offset is beyond the page if the number exceeds it.
func (p treePage) varintAt(at int) (value, next int) {
	const longest = 9
	for next = at; next < len(p.bytes); {
		c := p.bytes[next]
		value, next = value<<7|int(c&0x7f), next+1
		if c < 0x80 || next == at+longest {
			return value, next
		}
	}
	return 0, len(p.bytes) + 1
}
