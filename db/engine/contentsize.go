package engine

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/raft"
)

// The content of a database is what its users can delete: the pages of their tables and indexes, and of the schema. Free pages, the
// internal tables and SQLite's maps of pages are not content. Its size is the same on all replicas.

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
	err = queryInternal(conn, "SELECT data FROM sqlite_dbpage WHERE pgno = 1", func(stmt *sqlite.Stmt) error {
		page := stmt.ColumnRaw(0)
		l.pageBytes = int64(len(page))
		if reserved, largestRoot := int64(page[20]), binary.BigEndian.Uint32(page[52:]); largestRoot != 0 {
			l.mapSpan = (l.pageBytes-reserved)/5 + 1
		}
		return nil
	})
	return l, err
}

// overhead returns the number of pages that are neither free nor part of a table or index, in a file with so many pages.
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
	all, free, err := countPages(conn)
	return (all - free - l.overhead(all)) * l.pageBytes, err
}

func countPages(conn *sqlite.Conn) (all, free int64, err error) {
	all, err = queryInt(conn, "PRAGMA page_count")
	free, failed := queryInt(conn, "PRAGMA freelist_count")
	return all, free, errors.Join(err, failed)
}

// content is the size of the content of a database. The zero value means that it was not measured.
type content struct {
	layout pageLayout
	bytes  int64
}

// measureContent reads all pages of the internal tables. The database must not change meanwhile.
func measureContent(conn *sqlite.Conn) (content, error) {
	// With the name of a schema that does not exist, dbstat is SQLite's, also if a user has a table of that name.
	const sql = `SELECT sum(tree.pgsize) FROM sqlite_schema AS object CROSS JOIN builtin.dbstat AS tree
		WHERE object.tbl_name GLOB '_rsqld_*' AND tree.name = object.name AND tree.aggregate = 1`
	layout, err := readLayout(conn)
	if err != nil {
		return content{}, fmt.Errorf("reading the header of the database: %w", err)
	}
	internal, err := queryInt(conn, sql)
	if err != nil {
		return content{}, fmt.Errorf("measuring the internal tables: %w", err)
	}
	all, err := layout.treeBytes(conn)
	return content{layout, all - internal}, err
}

// measurement is the size of a database that a limit would apply to.
type measurement struct {
	of    measuredState
	bytes int64
}

// measuredState identifies the conditions of a measurement.
type measuredState struct {
	generation *generation
	applied    raft.Index
	version    uint32
}

// knownSize returns the size that a limit applies to, if the file need not be read for it.
func (e *Engine) knownSize() (_ measurement, isKnown bool) {
	s := e.committed.Load()
	now := measuredState{e.generation.Load(), s.base.Applied.Index, s.execution.version}
	if s.limitsContent() && s.content != (content{}) {
		return measurement{now, s.content.bytes}, true
	}
	if last := e.measured.Load(); last != nil && last.of == now {
		return *last, true
	}
	return measurement{of: now}, false
}

// measure completes and stores a measurement. The connection must have no open transaction.
func (e *Engine) measure(conn *sqlite.Conn, m measurement) (_ int64, err error) {
	if err := execInternal(conn, "BEGIN"); err != nil {
		return 0, err
	}
	if limitedContent.in(m.of.version) {
		var c content
		c, err = measureContent(conn)
		m.bytes = c.bytes
	} else {
		m.bytes, err = usedBytes(conn)
	}
	if !conn.Autocommit() {
		conn.ClearInterrupt()
		err = errors.Join(err, execInternal(conn, "ROLLBACK"))
	}
	if err == nil {
		e.measured.Store(&m)
	}
	return m.bytes, err
}

// measureBeforeRest spares LimitedSize from opening the database again. The caller must hold e.applying.
func (e *Engine) measureBeforeRest() {
	if m, isKnown := e.knownSize(); !isKnown && e.writer != nil {
		if _, err := e.measure(e.writer.conn, m); err != nil {
			e.log.Warn("measuring a database that is not in use", "err", err)
		}
	}
}

// LimitedSize returns the size of a database that its limit applies to, also if it has no limit. It opens a closed database for
// a moment if it has not been measured since the start or since a snapshot.
func (s *Set) LimitedSize(id DatabaseID) (bytes int64, err error) {
	loaded := s.engine(id)
	wasClosed := id != DefaultID && (loaded == nil || !loaded.isAwake.Load())
	e, err := s.Engine(id)
	if err != nil {
		return 0, err
	}
	m, isKnown := e.knownSize()
	if wasClosed && (loaded == nil || !isKnown) {
		defer e.rest()
	}
	if isKnown {
		return m.bytes, nil
	}
	conn, err := e.classifier.acquire()
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, e.classifier.release(conn)) }()
	return e.measure(conn.users.conn, m)
}
