package repl

import (
	"errors"
	"strconv"
	"strings"

	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/db/sqltext"
)

// stagedConn is the temporary database of a dump, within its one transaction.
//
// A dump does not say whether LIKE and GLOB have matched blobs in the database from which it was made, and its rows may
// satisfy its constraints only with that meaning. So a statement that violates one after a blob has matched is executed
// again with the other meaning. A restore then computes the indexes and stored columns again for its cluster.
type stagedConn struct {
	*sqlite.Conn
	// hasPatterns is set from the first definition with LIKE or GLOB on, and hasConflictClause from the first one that also
	// has ON CONFLICT.
	hasPatterns, hasConflictClause bool
	// hasMatchedBlob is set from the first blob on for which the meanings differ.
	hasMatchedBlob bool
	// hasSkippedBlobs reports that a statement has succeeded only with the other meaning.
	hasSkippedBlobs bool
}

// openStaged creates a database for the statements of a dump, and begins its transaction. m may be nil.
func openStaged(path string, m sqlite.Mathematics) (*stagedConn, error) {
	options := stagingOptions()
	options.Mathematics = m
	conn, err := sqlite.Open(path, options)
	if err != nil {
		return nil, err
	}
	if err := conn.Exec("BEGIN"); err != nil {
		return nil, errors.Join(err, conn.Close())
	}
	return &stagedConn{Conn: conn}, nil
}

// stagingCache is the size of the page cache of a dump's database. An index is sorted in pieces of this size.
const stagingCache = 32 << 20

// stagingOptions returns the options of a database that is deleted after any error and needs no durability. Like
// sqlite3 it executes the dump without restrictions, except that it cannot attach files. It has the format of a
// cluster, so that a restore need not write it again.
func stagingOptions() sqlite.Options {
	return sqlite.Options{
		Create: true, UniformLike: true, WatchLike: sqlite.WatchDefinitions,
		CacheBytes: stagingCache,
		Limits:     []sqlite.LimitValue{{Limit: sqlite.LimitAttached, Value: 0}},
		Pragmas: []sqlite.Pragma{
			{Name: "journal_mode", Value: "off", Want: "off"},
			{Name: "synchronous", Value: "off", Want: "0"},
			{Name: "page_size", Value: strconv.Itoa(sqlite.PageSize)},
			{Name: "auto_vacuum", Value: "2", Want: "2"},
			{Name: "foreign_keys", Value: "off", Want: "0"},
			{Name: "trusted_schema", Value: "off", Want: "0"},
		},
	}
}

// execDumped executes a statement of the dump.
func (c *stagedConn) execDumped(statement shaped) error {
	if err := c.noteDefinition(statement.Text); err != nil {
		return err
	}
	if !c.hasPatterns {
		return statement.execute(c.Conn)
	}
	strict := statement
	strict.Text, strict.shape = c.withoutResolution(statement.Text), c.withoutResolution(statement.shape)
	err := strict.execute(c.Conn)
	c.hasMatchedBlob = c.TakeBlobMatch() || c.hasMatchedBlob
	failed, is := errors.AsType[*sqlite.Error](err)
	switch {
	case !is || failed.Code != sqlite.CodeConstraint || c.Autocommit():
		return err
	case !c.hasMatchedBlob: // the conflict is the dump's own
		return statement.execute(c.Conn)
	}
	c.SetUniformLike(false)
	defer c.SetUniformLike(true)
	if err = strict.execute(c.Conn); err == nil {
		c.hasSkippedBlobs = true
	}
	return err
}

// noteDefinition gives the database a journal before its first definition with LIKE or GLOB, so that a statement that fails
// is undone.
func (c *stagedConn) noteDefinition(sql string) error {
	if !sqltext.First(sql).Is("create") {
		return nil
	}
	if !sqltext.MayMatchPatterns(sql) {
		return nil
	}
	c.hasConflictClause = c.hasConflictClause || strings.Contains(sqltext.FoldName(sql), "conflict")
	if c.hasPatterns {
		return nil
	}
	c.hasPatterns = true
	return c.Exec("COMMIT; PRAGMA journal_mode=delete; BEGIN")
}

// withoutResolution returns an INSERT that fails where the ON CONFLICT of its table would silently omit or delete a row.
func (c *stagedConn) withoutResolution(sql string) string {
	s := sqltext.NewScanner(sql)
	if !c.hasConflictClause || !s.Take("insert") {
		return sql
	}
	if into := s.Next(); into.Is("into") {
		return sql[:into.Pos] + "OR ABORT " + sql[into.Pos:]
	}
	return sql
}
