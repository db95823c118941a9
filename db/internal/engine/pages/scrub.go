package pages

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"github.com/rsqld/rsqld/db/sqlite"
)

const pageSize = sqlite.PageSize

// Offsets in the header of the file.
const pageSizeOffset, reservedOffset, largestRootOffset = 16, 20, 52

// The kinds of pages in a pointer map, and the size of an entry there.
const (
	rootPage, firstOverflow, laterOverflow, childPage = 1, 3, 4, 5
	entrySize                                         = 5
)

// lockPage is the page that SQLite never uses, because its locks are there.
const lockPage = 1<<30/pageSize + 1

// errFormat is the error of a file whose pages the scrubber would misread.
var errFormat = errors.New("the database lacks pointer maps, or has another size of pages")

// Scrubbed returns the pages of a database with zeros in their unused parts. It reads whole pages, and is for one
// goroutine that does so too.
func Scrubbed(pages io.ReaderAt) io.ReaderAt { return &scrubber{pages: pages} }

type scrubber struct {
	pages io.ReaderAt
	// usable is the size of a page without its reserved bytes, or 0 before the first read.
	usable int
	// pointers is the pointer map on the page mapNumber.
	pointers  [pageSize]byte
	mapNumber int64
	// other is a buffer for a page.
	other [pageSize]byte
}

// ReadAt implements io.ReaderAt.
func (s *scrubber) ReadAt(b []byte, offset int64) (int, error) {
	if offset%pageSize != 0 || len(b)%pageSize != 0 {
		return 0, fmt.Errorf("reading %d bytes at %d: those are no whole pages", len(b), offset)
	}
	if err := s.readHeader(); err != nil {
		return 0, err
	}
	n, readErr := s.pages.ReadAt(b, offset)
	n -= n % pageSize
	for at := 0; at < n; at += pageSize {
		if err := s.scrub(b[at:at+s.usable], (offset+int64(at))/pageSize+1); err != nil {
			return at, err
		}
	}
	return n, readErr
}

// readHeader learns the layout of the file once.
func (s *scrubber) readHeader() error {
	if s.usable != 0 {
		return nil
	}
	first := s.other[:]
	if err := s.read(first, 1); err != nil {
		return err
	}
	if binary.BigEndian.Uint16(first[pageSizeOffset:]) != pageSize || binary.BigEndian.Uint32(first[largestRootOffset:]) == 0 {
		return errFormat
	}
	s.usable = pageSize - int(first[reservedOffset])
	return nil
}

func (s *scrubber) read(page []byte, number int64) error {
	if n, err := s.pages.ReadAt(page, (number-1)*pageSize); n < len(page) {
		return fmt.Errorf("reading page %d: %w", number, err)
	}
	return nil
}

// scrub clears what is unused in the usable part of a page.
func (s *scrubber) scrub(page []byte, number int64) error {
	kind, _, err := s.pointer(number)
	switch {
	case err != nil:
	case number == 1, kind == rootPage, kind == childPage:
		s.scrubTree(newTreePage(page, number))
	case (kind == firstOverflow || kind == laterOverflow) && binary.BigEndian.Uint32(page) == 0:
		var used int
		if used, err = s.lastPart(number); err == nil {
			clear(page[pageNumberSize+used:])
		}
	}
	return err
}

// pointer returns the kind and the parent of a page. The kind is 0 for a page that has no entry.
func (s *scrubber) pointer(number int64) (kind byte, parent int64, err error) {
	perMap := int64(s.usable/entrySize + 1)
	holder := (number-2)/perMap*perMap + 2
	if holder == lockPage {
		holder++
	}
	if number <= holder {
		return 0, 0, nil
	}
	if holder != s.mapNumber {
		s.mapNumber = 0
		if err := s.read(s.pointers[:], holder); err != nil {
			return 0, 0, err
		}
		s.mapNumber = holder
	}
	entry := s.pointers[entrySize*(number-holder-1):]
	return entry[0], int64(binary.BigEndian.Uint32(entry[1:])), nil
}

// scrubTree clears the gap before the cells of a page, and the free blocks and fragments between them.
func (s *scrubber) scrubTree(p treePage) {
	_, pointersEnd, ok := p.pointers()
	if !ok {
		return
	}
	end := p.uint16At(p.header + contentStart)
	clear(p.bytes[pointersEnd:end])
	for at := p.uint16At(p.header + firstFreeBlock); at != 0; at = p.uint16At(at) {
		if at < end || at+freeHeaderSize > len(p.bytes) {
			return
		}
		if end = at + p.uint16At(at+2); end < at+freeHeaderSize || end > len(p.bytes) {
			return
		}
		clear(p.bytes[at+freeHeaderSize : end])
	}
	if p.bytes[p.header+fragmentedBytes] != 0 {
		s.scrubFragments(p)
	}
}

// scrubFragments clears the gaps of up to three bytes, which no list contains. It copies all that is used to an empty
// page. The page has a valid header and valid free blocks.
func (s *scrubber) scrubFragments(p treePage) {
	used := s.other[:len(p.bytes)]
	clear(used)
	from, to, _ := p.pointers()
	copy(used, p.bytes[:to])
	for at := p.uint16At(p.header + firstFreeBlock); at != 0; at = p.uint16At(at) {
		copy(used[at:], p.bytes[at:at+freeHeaderSize])
	}
	for pointer := from; pointer < to; pointer += 2 {
		c, ok := p.cellAt(pointer)
		if !ok {
			return
		}
		at := p.uint16At(pointer)
		copy(used[at:], p.bytes[at:c.end])
	}
	copy(p.bytes, used)
}

// lastPart returns how many bytes of its record the last page of an overflow chain has. If no cell refers to the
// chain, all of the page counts as used.
func (s *scrubber) lastPart(number int64) (used int, err error) {
	room := s.usable - pageNumberSize
	kind, parent, err := s.pointer(number)
	before := 0 // the bytes in the earlier pages of the chain
	for ; err == nil && kind == laterOverflow && before < maxRecord; before += room {
		number = parent
		kind, parent, err = s.pointer(number)
	}
	if err == nil && kind == firstOverflow && parent > 0 {
		err = s.read(s.other[:], parent)
	}
	if errors.Is(err, io.EOF) || err == nil && (kind != firstOverflow || parent == 0) { // a damaged map
		return room, nil
	}
	if err != nil {
		return 0, err
	}
	owner := newTreePage(s.other[:s.usable], parent)
	from, to, ok := owner.pointers()
	for pointer := from; ok && pointer < to; pointer += 2 {
		if c, ok := owner.cellAt(pointer); ok && c.firstOverflow == number && c.overflow > before {
			return min(c.overflow-before, room), nil
		}
	}
	return room, nil
}
