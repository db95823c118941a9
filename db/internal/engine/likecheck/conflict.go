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
	// Matched contains the columns that are no generated ones, and stand directly before LIKE or GLOB.
	Matched []string
	// IndexDiffers reports that an index has other entries than the rows give, and IndexUnproven that it may have.
	IndexDiffers, IndexUnproven bool
	// StaleColumn is a stored column that differs from its expression, or "".
	StaleColumn string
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
		c := Conflict{Table: t.name, Matched: t.matchedColumns()}
		if err := errors.Join(c.checkIndexes(conn), c.checkRows(conn, t)); err != nil {
			return nil, fmt.Errorf("checking the table %s: %w", sqltext.QuoteName(t.name), err)
		}
		if c.Problem() != "" {
			conflicts = append(conflicts, c)
		}
	}
	return conflicts, nil
}

func (c *Conflict) checkIndexes(conn *sqlite.Conn) error {
	conn.TakeBlobMatch()
	doubts, err := indexcheck.Doubts(conn, func(table string) bool { return table == c.Table })
	if conn.TakeBlobMatch() && len(doubts) > 0 {
		c.IndexDiffers, c.IndexUnproven = doubts[0].Differs, !doubts[0].Differs
	}
	return err
}

// checkRows compares the stored columns and tests the constraints, in the rows in which a blob makes a difference.
func (c *Conflict) checkRows(conn *sqlite.Conn, t *table) error {
	tests := slices.Concat(t.staleTests(), t.violationTests())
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
			case i < len(t.stored):
				c.StaleColumn = t.stored[i].Name
			default:
				c.Violates = true
			}
		}
		return nil
	})
	if !model.Deterministic(err) {
		return err
	}
	hasBlobs, failed := t.hasBlobs(conn) // ALTER TABLE can add an expression that fails for a stored row
	if hasBlobs {
		c.Failure = err
	}
	return failed
}
