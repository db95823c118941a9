package system

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/sqlite"
)

// The content of a database is what its users can delete: the pages of their tables and indexes, and of the schema.
// Free pages, the internal tables and SQLite's maps of pages are not content. Its size is the same on all replicas.

// pageLayout describes the pages of a file (sqlite.org/fileformat2.html).
type pageLayout struct {
	pageBytes int64
	// mapSpan is the distance between two pages of the pointer map, or 0 if the file has none.
	mapSpan int64
}

// lockOffset is the offset of the page that SQLite leaves unused for its locks.
const lockOffset = 1 << 30

// standardLayout is that of a new database.
var standardLayout = pageLayout{sqlite.PageSize, sqlite.PageSize/5 + 1}

// readLayout returns the layout of a database. An uploaded file need not have the standard one.
func readLayout(conn *sqlite.Conn) (l pageLayout, err error) {
	err = model.Query(conn, "SELECT data FROM builtin.sqlite_dbpage WHERE pgno = 1", func(stmt *sqlite.Stmt) error {
		page := stmt.ColumnRaw(0)
		l.pageBytes = int64(len(page))
		if reserved, largestRoot := int64(page[20]), binary.BigEndian.Uint32(page[52:]); largestRoot != 0 {
			l.mapSpan = (l.pageBytes-reserved)/5 + 1
		}
		return nil
	})
	return l, err
}

// overhead returns the number of pages that are neither free nor part of a table or index, in a file with so many
// pages.
func (l pageLayout) overhead(pages int64) (n int64) {
	if l.mapSpan > 0 && pages >= 2 {
		n = (pages-2)/l.mapSpan + 1
	}
	if pages*l.pageBytes > lockOffset {
		n++
	}
	return n
}

// treeBytes returns the size of all tables and indexes, including the internal ones. It takes constant time.
func (l pageLayout) treeBytes(conn *sqlite.Conn) (int64, error) {
	all, free, err := CountPages(conn)
	return (all - free - l.overhead(all)) * l.pageBytes, err
}

func CountPages(conn *sqlite.Conn) (all, free int64, err error) {
	all, err = model.QueryInt(conn, "PRAGMA page_count")
	free, failed := model.QueryInt(conn, "PRAGMA freelist_count")
	return all, free, errors.Join(err, failed)
}

// Content is the size of the content of a database. The zero value means that it was not measured.
type Content struct {
	layout pageLayout
	Bytes  int64
}

// MeasureContent reads all pages of the internal tables. The database must not change meanwhile.
func MeasureContent(conn *sqlite.Conn) (Content, error) {
	defer model.Suspend(conn).Resume()
	// With the name of a schema that does not exist, dbstat is SQLite's, also if a user has a table of that name.
	const sql = `SELECT sum(tree.pgsize) FROM sqlite_schema AS object CROSS JOIN builtin.dbstat AS tree
		WHERE object.tbl_name GLOB '_rsqld_*' AND tree.name = object.name AND tree.aggregate = 1`
	layout, err := readLayout(conn)
	if err != nil {
		return Content{}, fmt.Errorf("reading the header of the database: %w", err)
	}
	internal, err := model.QueryInt(conn, sql)
	if err != nil {
		return Content{}, fmt.Errorf("measuring the internal tables: %w", err)
	}
	all, err := layout.treeBytes(conn)
	return Content{layout, all - internal}, err
}
