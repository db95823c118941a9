package indexcheck

import (
	"encoding/binary"
	"math"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/pages"
	"github.com/rsqld/rsqld/db/sqlite"
)

// No query returns the entries of an index as they are stored, so this file reads them from the pages
// (sqlite.org/fileformat2.html#b_tree_pages). It accepts only the forms that SQLite writes.

const (
	// maxEntryBytes bounds the buffers for entries, which are not charged to the node's memory.
	maxEntryBytes = 1 << 20
	// maxDepth is the number of levels that SQLite can read.
	maxDepth = 20
)

// Offsets in the header of the file.
const (
	reservedOffset = 20 // the number of unused bytes at the end of each page
	encodingOffset = 56
	encodingUTF8   = 1
)

// Types of pages, and offsets in their headers.
const (
	interiorPage, leafPage = 2, 10
	cellCount, lastChild   = 3, 8
	leafHeaderSize         = 8
	pageNumberSize         = 4
)

// file reads the pages of a database.
type file struct {
	conn   *sqlite.Conn
	usable int // bytes of each page
	isUTF8 bool
	// levels contains the pages from the root to the current entry.
	levels           [maxDepth][]byte
	overflow, record []byte
}

func openFile(conn *sqlite.Conn) (*file, error) {
	f := &file{conn: conn}
	var first []byte
	if err := f.read(1, &first); err != nil || len(first) == 0 { // an empty database has no page
		return f, err
	}
	f.usable = len(first) - int(first[reservedOffset])
	f.isUTF8 = binary.BigEndian.Uint32(first[encodingOffset:]) == encodingUTF8
	return f, nil
}

// read replaces the content of a buffer by a page. It is empty if the page does not exist.
func (f *file) read(number uint32, page *[]byte) error {
	*page = (*page)[:0]
	return model.Query(f.conn, "SELECT data FROM builtin.sqlite_dbpage WHERE pgno = ?", func(row *sqlite.Stmt) error {
		*page = row.ColumnBytes(0, *page)
		return nil
	}, int64(number))
}

// readUsable returns the usable part of a page, which is read into a buffer.
func (f *file) readUsable(number uint32, buffer *[]byte) ([]byte, error) {
	if err := f.read(number, buffer); err != nil {
		return nil, err
	}
	if len(*buffer) == 0 {
		return nil, errUnproven
	}
	return (*buffer)[:f.usable], nil
}

// walk calls visit with the records of a tree in their stored order. A record is valid until visit returns. A damaged
// tree can repeat records without end, so visit must refuse a repetition.
func (f *file) walk(number uint32, depth int, visit func(record []byte) error) error {
	if depth == maxDepth {
		return errUnproven
	}
	page, err := f.readUsable(number, &f.levels[depth])
	if err != nil {
		return err
	}
	isLeaf, cells, pointers := page[0] == leafPage, int(binary.BigEndian.Uint16(page[cellCount:])), page[leafHeaderSize:]
	if !isLeaf {
		pointers = pointers[pageNumberSize:]
	}
	if !isLeaf && page[0] != interiorPage || 2*cells > len(pointers) || cells == 0 && (depth > 0 || !isLeaf) {
		return errUnproven
	}
	for i := range cells {
		offset := int(binary.BigEndian.Uint16(pointers[2*i:]))
		if offset+pageNumberSize > len(page) {
			return errUnproven
		}
		cell := page[offset:]
		if !isLeaf {
			if err := f.walk(binary.BigEndian.Uint32(cell), depth+1, visit); err != nil {
				return err
			}
			cell = cell[pageNumberSize:]
		}
		record, err := f.payload(cell)
		if err == nil {
			err = visit(record)
		}
		if err != nil {
			return err
		}
	}
	if isLeaf {
		return nil
	}
	return f.walk(binary.BigEndian.Uint32(page[lastChild:]), depth+1, visit)
}

// payload returns the record of a cell, including its part in overflow pages.
func (f *file) payload(cell []byte) ([]byte, error) {
	size, n := varint(cell)
	if n == 0 || size > maxEntryBytes {
		return nil, errUnproven
	}
	cell = cell[n:]
	local := pages.LocalBytes(f.usable, size, false)
	if local == size {
		if size > len(cell) {
			return nil, errUnproven
		}
		return cell[:size], nil
	}
	if local+pageNumberSize > len(cell) {
		return nil, errUnproven
	}
	f.record = append(f.record[:0], cell[:local]...)
	for next := binary.BigEndian.Uint32(cell[local:]); len(f.record) < size; {
		page, err := f.readUsable(next, &f.overflow)
		if err != nil {
			return nil, err
		}
		next, page = binary.BigEndian.Uint32(page), page[pageNumberSize:]
		f.record = append(f.record, page[:min(len(page), size-len(f.record))]...)
	}
	return f.record, nil
}

// varint returns the number at the beginning of b and its size. The size is 0 unless the number has its shortest form
// and at most four bytes, which suffices for maxEntryBytes.
func varint(b []byte) (value, size int) {
	for i, c := range b[:min(len(b), 4)] {
		value = value<<7 | int(c&0x7f)
		if c < 0x80 {
			return value, i + 1
		}
		if value == 0 {
			break
		}
	}
	return 0, 0
}

// Serial types of values (sqlite.org/fileformat2.html#record_format). Those from 1 to 6 are integers.
const (
	serialNull, serialFloat = 0, 7
	serialZero, serialOne   = 8, 9
	firstSerialBytes        = 12
)

// serialSizes contains the sizes of the values whose serial types are at most serialOne.
var serialSizes = [...]int{0, 1, 2, 3, 4, 6, 8, 8, 0, 0}

// decodeRecord reports whether a record consists of exactly len(values) values, and stores them.
func decodeRecord(record []byte, values []sqlite.Value) bool {
	headerSize, n := varint(record)
	if n == 0 || headerSize < n || headerSize > len(record) {
		return false
	}
	header, body := record[n:headerSize], record[headerSize:]
	for i := range values {
		serial, n := varint(header)
		if n == 0 || serial > serialOne && serial < firstSerialBytes {
			return false
		}
		size := (serial - firstSerialBytes) / 2
		if serial <= serialOne {
			size = serialSizes[serial]
		}
		if size > len(body) {
			return false
		}
		values[i] = decodeValue(serial, body[:size])
		if math.IsNaN(values[i].Float) {
			return false
		}
		header, body = header[n:], body[size:]
	}
	return len(header) == 0 && len(body) == 0
}

func decodeValue(serial int, b []byte) sqlite.Value {
	switch {
	case serial >= firstSerialBytes && serial%2 == 1:
		return sqlite.Value{Type: sqlite.Text, Bytes: b}
	case serial >= firstSerialBytes:
		return sqlite.Value{Type: sqlite.Blob, Bytes: b}
	case serial == serialNull:
		return sqlite.Value{Type: sqlite.Null}
	case serial == serialFloat:
		return sqlite.Value{Type: sqlite.Float, Float: math.Float64frombits(binary.BigEndian.Uint64(b))}
	case serial == serialZero, serial == serialOne:
		return sqlite.Value{Type: sqlite.Integer, Int: int64(serial - serialZero)}
	}
	number := int64(int8(b[0]))
	for _, c := range b[1:] {
		number = number<<8 | int64(c)
	}
	return sqlite.Value{Type: sqlite.Integer, Int: number}
}
