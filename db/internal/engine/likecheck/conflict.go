package likecheck

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/rsqld/rsqld/db/internal/engine/indexcheck"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/db/sqltext"
)

// Options returns o for a connection that checks or repairs a database for an execution version.
func Options(o sqlite.Options, version uint32) sqlite.Options {
	o.UniformLike, o.WatchLike = model.UniformLike.In(version), sqlite.WatchAllCalls
	return o
}

// A Conflict is a table whose definitions disagree with a row because of a blob.
type Conflict struct {
	Table string
	// TextColumn contains the blob, and can store all its blobs as text without harm. It is "" if there is no such column.
	TextColumn string
	blob       []byte
	// IndexDiffers reports that an index has other entries than the rows give, and IndexUnproven that it may have.
	IndexDiffers, IndexUnproven bool
	// StaleColumn is a stored column that differs from its expression, or "".
	StaleColumn string
	// ReliedColumn is a virtual column that depends on the meaning, and has a foreign key or an FTS5 index, or "".
	ReliedColumn string
	// Violates reports that a row violates a CHECK, or the NOT NULL of a generated column.
	Violates bool
	// Failure is the error of an expression, which has ended the check of a table with blobs.
	Failure error
}

// Problem says what is wrong in the table, or returns "".
func (c Conflict) Problem() string {
	switch {
	case c.IndexDiffers:
		return "an index disagrees with the rows"
	case c.StaleColumn != "":
		return "the stored column " + sqltext.QuoteName(c.StaleColumn) + " disagrees with its expression"
	case c.Violates:
		return "a row violates a constraint"
	case c.Failure != nil:
		return "an expression fails for a row (" + c.Failure.Error() + ")"
	case c.ReliedColumn != "":
		return "the column " + sqltext.QuoteName(c.ReliedColumn) + " may disagree with its foreign key or its FTS5 index"
	case c.IndexUnproven:
		return "an index may disagree with the rows"
	}
	return ""
}

// Conflicts reads one state of a database on a connection with [Options].
func Conflicts(conn *sqlite.Conn) (conflicts []Conflict, err error) {
	if err := conn.Exec("BEGIN"); err != nil {
		return nil, err
	}
	defer func() {
		if !conn.Autocommit() { // some errors end the transaction
			err = errors.Join(err, conn.Exec("COMMIT"))
		}
	}()
	tables, err := listTables(conn)
	if err != nil {
		return nil, err
	}
	for _, t := range tables {
		c := Conflict{Table: t.name}
		err := errors.Join(c.checkIndexes(conn), c.checkRows(conn, t), c.checkRelied(conn, t))
		if err == nil && c.Problem() != "" {
			c.TextColumn, err = t.textColumn(conn, c.blob)
			conflicts = append(conflicts, c)
		}
		if err != nil {
			return nil, fmt.Errorf("checking the table %s: %w", sqltext.QuoteName(t.name), err)
		}
	}
	return conflicts, nil
}

func (c *Conflict) checkIndexes(conn *sqlite.Conn) error {
	conn.TakeBlobMatch()
	doubts, err := indexcheck.Doubts(conn, func(table string) bool { return table == c.Table })
	if conn.TakeBlobMatch() && len(doubts) > 0 {
		c.IndexDiffers, c.IndexUnproven = doubts[0].Differs, !doubts[0].Differs
		c.blame(conn)
	}
	return err
}

// blame keeps the blob of the first problem.
func (c *Conflict) blame(conn *sqlite.Conn) {
	if c.blob == nil {
		c.blob = slices.Clone(conn.MatchedBlob())
	}
}

// checkRows compares the stored columns and tests the constraints, in the rows in which a blob makes a difference. It also
// computes the virtual columns, which can fail, as for a value that a STRICT table refuses.
func (c *Conflict) checkRows(conn *sqlite.Conn, t *table) error {
	tests := slices.Concat(t.staleTests(), t.violationTests(), eachColumn("typeof(%s) = ''", t.virtual))
	if tests == nil {
		return nil
	}
	query := "SELECT " + strings.Join(tests, ", ") + " FROM " + t.quoted() + " NOT INDEXED"
	err := model.Query(conn, query, func(row *sqlite.Stmt) error {
		if !conn.TakeBlobMatch() {
			return nil
		}
		for i := range tests {
			switch {
			case row.ColumnInt64(i) == 0:
				continue
			case i < len(t.stored):
				c.StaleColumn = t.stored[i].Name
			default:
				c.Violates = true
			}
			c.blame(conn)
		}
		return nil
	})
	if !model.Deterministic(err) {
		return err
	}
	hasBlobs, failed := t.hasBlobs(conn) // ALTER TABLE can add an expression that fails for a stored row
	if hasBlobs {
		c.Failure = err
		c.blame(conn)
	}
	return failed
}

func (c *Conflict) checkRelied(conn *sqlite.Conn, t *table) error {
	for _, name := range t.relied {
		conn.TakeBlobMatch()
		err := conn.Exec(fmt.Sprintf("SELECT count(%s) FROM %s NOT INDEXED", sqltext.QuoteName(name), t.quoted()))
		if err != nil && !model.Deterministic(err) { // checkRows has judged such an error
			return err
		}
		if conn.TakeBlobMatch() {
			c.ReliedColumn = name
			c.blame(conn)
		}
	}
	return nil
}
