package policy

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"strings"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/sqlite"
)

// SQLite assigns the largest rowid of the table plus 1 to a new row. If the largest rowid is the maximum, SQLite
// chooses a random one (sqlite.org/autoinc.html), which would differ between replicas. Therefore no table may contain
// the maximum rowid. The update hook checks this for statements (in package writer), and package restorefile for a
// restored file.

// RoomyRowID is the largest rowid that a statement may assign to a row of SQLite's internal tables: sqlite_sequence,
// sqlite_stat1 and sqlite_schema. SQLite adds rows to these tables without calling the update hook. The limit leaves
// more rowids than can ever be used.
const RoomyRowID = math.MaxInt64 / 2

// AllowedRowID reports whether a table may contain a rowid.
func AllowedRowID(table string, rowid int64) bool {
	return rowid <= RoomyRowID || rowid < math.MaxInt64 && !IsSQLiteTable(table)
}

// IsSQLiteTable reports whether a table is an internal table of SQLite.
func IsSQLiteTable(table string) bool {
	const prefix = "sqlite_"
	return len(table) >= len(prefix) && strings.EqualFold(table[:len(prefix)], prefix)
}

// Types and header fields of b-tree pages (https://sqlite.org/fileformat2.html#b_tree_pages).
const (
	fileHeaderSize = 100 // bytes before the header of the b-tree on page 1
	interiorTable  = 0x05
	leafTable      = 0x0d
	cellCount      = 3 // offset of the number of cells
	lastChild      = 8 // offset of the rightmost child of an interior page
	leafHeaderSize = 8
	maxTreeDepth   = 20 // SQLite's own limit
)

var ErrTreePage = errors.New("the page is not a valid b-tree page")

// LargestRowID returns the largest rowid of the b-tree with the given root page. found is false if the b-tree has no
// rows or is an index. The function reads the pages because SQL cannot access the rowid if three columns have its
// names.
func LargestRowID(conn *sqlite.Conn, root int64) (rowid int64, found bool, err error) {
	page := root
	for range maxTreeDepth {
		var data []byte
		err := model.Query(conn, "SELECT data FROM builtin.sqlite_dbpage WHERE pgno = ?", func(stmt *sqlite.Stmt) error {
			data = stmt.ColumnBytes(0, data)
			return nil
		}, page)
		if err != nil {
			return 0, false, fmt.Errorf("reading page %d: %w", page, err)
		}
		header := 0
		if page == 1 {
			header = fileHeaderSize
		}
		child, rowid, found, err := lastOfPage(data, header)
		if err != nil {
			return 0, false, fmt.Errorf("reading page %d: %w", page, err)
		}
		if child == 0 {
			return rowid, found, nil
		}
		page = int64(child)
	}
	return 0, false, ErrTreePage
}

// lastOfPage returns the rightmost child of an interior page, or the rowid of the last cell of a leaf page. found is
// false for a leaf page without cells and for a page of an index.
func lastOfPage(page []byte, header int) (child uint32, rowid int64, found bool, err error) {
	if len(page) < header+leafHeaderSize+4 {
		return 0, 0, false, ErrTreePage
	}
	b := page[header:]
	if b[0] == interiorTable {
		child = binary.BigEndian.Uint32(b[lastChild:])
		if child == 0 {
			err = ErrTreePage
		}
		return child, 0, false, err
	}
	cells := int(binary.BigEndian.Uint16(b[cellCount:]))
	if b[0] != leafTable || cells == 0 {
		return 0, 0, false, nil
	}
	pointer := leafHeaderSize + 2*(cells-1)
	if len(b) < pointer+2 {
		return 0, 0, false, ErrTreePage
	}
	cell := int(binary.BigEndian.Uint16(b[pointer:]))
	if cell >= len(page) {
		return 0, 0, false, ErrTreePage
	}
	_, n := fileVarint(page[cell:]) // the length of the payload
	key, m := fileVarint(page[cell+n:])
	if n == 0 || m == 0 {
		return 0, 0, false, ErrTreePage
	}
	return 0, int64(key), true, nil
}

// fileVarint decodes a variable-length integer of SQLite's file format: big-endian, 7 bits per byte, and 8 bits in the
// ninth byte. n is its length in bytes, or 0 if b is too short.
func fileVarint(b []byte) (v uint64, n int) {
	const longest = 9
	for i, c := range b[:min(len(b), longest)] {
		if i == longest-1 {
			return v<<8 | uint64(c), longest
		}
		v = v<<7 | uint64(c&0x7f)
		if c < 0x80 {
			return v, i + 1
		}
	}
	return 0, 0
}
