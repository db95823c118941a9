package files

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/rsqld/rsqld/db/internal/engine/indexcheck"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/db/sqltext"
	"github.com/rsqld/rsqld/raft"
)

// ErrBackupDamaged reports that the copy of the database is damaged, and therefore the database too.
var ErrBackupDamaged = errors.New("the copy of the database is damaged")

// maxProblems is the maximum number of problems that an error lists.
const maxProblems = 5

// warningPrefixes contains the prefixes of problems in PRAGMA integrity_check that statements can cause in an undamaged
// file.
var warningPrefixes = []string{
	"CHECK constraint failed in ", "NULL value in ", // ADD COLUMN accepts NOT NULL DEFAULT -NULL
	"malformed inverted index for FTS", "unable to validate the inverted index for FTS",
}

// aboutIndex matches the problems in PRAGMA integrity_check that REINDEX repairs.
var aboutIndex = regexp.MustCompile(
	`^(row -?\d+ (missing|values differ) from|wrong # of entries in|non-unique entry in) index `)

// ErrIndexes is wrapped by the error of a check that has found only such problems.
var ErrIndexes = errors.New("REINDEX repairs these indexes")

// IntegrityCheck is a check of a database. It finds what the PRAGMA of this name finds.
type IntegrityCheck string

const (
	NoCheck    IntegrityCheck = ""
	QuickCheck IntegrityCheck = "quick_check" // does not compare indexes with their tables
	FullCheck  IntegrityCheck = "integrity_check"
)

// Run returns ErrBackupDamaged for problems that are not warnings. The connection must not be in a transaction.
func (check IntegrityCheck) Run(conn *sqlite.Conn) (warnings []string, err error) {
	var found findings
	err = found.add(conn, "PRAGMA quick_check")
	if model.SQLiteCode(err) == sqlite.CodeError {
		err = found.addEachTable(conn, check)
	} else if err == nil && check == FullCheck {
		err = found.addIndexes(conn)
	}
	if err == nil && len(found.problems) > 0 {
		err = fmt.Errorf("%w: %s", ErrBackupDamaged, strings.Join(found.problems, "; "))
		if !found.exceedsIndexes {
			err = fmt.Errorf("%w: %w", err, ErrIndexes)
		}
	}
	return found.warnings, err
}

// findings contains the first results of a check.
type findings struct {
	problems, warnings []string
	// exceedsIndexes is set if REINDEX does not repair all problems.
	exceedsIndexes bool
}

// add adds the results of a PRAGMA.
func (f *findings) add(conn *sqlite.Conn, pragma string) error {
	return model.Query(conn, pragma, func(stmt *sqlite.Stmt) error {
		result, list := stmt.ColumnText(0), &f.problems
		switch {
		case result == "ok":
			return nil
		case slices.ContainsFunc(warningPrefixes, func(prefix string) bool { return strings.HasPrefix(result, prefix) }):
			list = &f.warnings
		case !aboutIndex.MatchString(result):
			f.exceedsIndexes = true
		}
		if len(*list) < maxProblems {
			*list = append(*list, result)
		}
		return nil
	})
}

// addEachTable continues a quick_check that has checked the pages and has then ended with an error. ALTER TABLE can add
// a CHECK or a generated column that fails for a stored row, which is no damage.
func (f *findings) addEachTable(conn *sqlite.Conn, check IntegrityCheck) error {
	pragma := "PRAGMA main." + string(check)
	if err := model.TryCompile(conn, pragma); err != nil {
		return err // the schema is the cause, and no row
	}
	f.warnings = nil // each check of a table repeats its warnings
	return model.Query(conn, "SELECT name FROM main.sqlite_schema WHERE type = 'table'", func(row *sqlite.Stmt) error {
		table := sqltext.QuoteName(row.ColumnText(0))
		err := f.add(conn, pragma+"("+table+")")
		if model.SQLiteCode(err) != sqlite.CodeError {
			return err
		}
		f.warnings = append(f.warnings,
			fmt.Sprintf("only the pages of the table %s were checked, because an expression fails for a row: %v", table, err))
		return nil
	})
}

// addIndexes extends the results of quick_check to those of integrity_check. That PRAGMA reads pages for each row if an
// index exceeds the page cache, so it runs only where a faster comparison leaves a doubt.
func (f *findings) addIndexes(conn *sqlite.Conn) error {
	const full = "PRAGMA integrity_check"
	if len(f.problems) > 0 {
		*f = findings{}
		return f.add(conn, full)
	}
	// SQLite refuses to compile some functions in an index that a query may call.
	if err := model.TryCompile(conn, full); err != nil {
		return err
	}
	tables, err := indexcheck.Unproven(conn)
	if err != nil {
		return err
	}
	warnings := f.warnings // each check of a table repeats its warnings
	for _, table := range tables {
		if err := f.add(conn, "PRAGMA main.integrity_check("+sqltext.QuoteName(table)+")"); err != nil {
			return err
		}
	}
	f.warnings = warnings
	return nil
}

// Check reads all databases in a directory, which must not be open, and returns an error if one is damaged.
func Check(dir string) error {
	g, isNew, err := FindGeneration(dir)
	if err != nil || isNew {
		return err
	}
	if err := g.Check(); err != nil {
		return err
	}
	return g.Named().eachStored(func(_ model.DatabaseID, named Generation) error { return named.Check() })
}

// Check reads the whole database of a generation.
func (g Generation) Check() error {
	conn, err := g.Open(sqlite.CheckpointOptions())
	if err != nil {
		return err
	}
	_, err = FullCheck.Run(conn)
	if errors.Is(err, ErrIndexes) {
		err = nil // all copies may have them, and the database is usable
	}
	return errors.Join(err, conn.Close())
}

// CheckPages returns an error unless all pages and rows of a connection can be read.
func CheckPages(ctx context.Context, conn *sqlite.Conn) error {
	// PRAGMA quick_check begins its report about pages with this text. Its other rows are about constraints and
	// indexes.
	const aboutPages = "*** in database"
	finish := model.InterruptOnDone(ctx, conn.Interrupt)
	err := model.Query(conn, "PRAGMA quick_check", func(stmt *sqlite.Stmt) error {
		if problem := stmt.ColumnText(0); strings.HasPrefix(problem, aboutPages) {
			return model.Damagef("%s", problem)
		}
		return nil
	})
	finish()
	if model.Deterministic(err) { // an expression of the schema fails for some row
		return nil
	}
	return err
}

// BehindError is the damage of a file that ends before the entry want.
func BehindError(g Generation, at, want raft.Index) error {
	return model.Damagef("%s lacks entries: it ends at entry %d instead of %d", g.File(), at, want)
}

// ForeignError is the damage of a file that has entries of another history.
func ForeignError(g Generation, at raft.Index) error {
	return model.Damagef("%s, which ends at entry %d, belongs to another database or has another history", g.File(), at)
}

// CheckEnd returns damage unless a file that ends with the chain at continues one that has ended with the chain before.
// The file cannot have entries after horizon.
func (g Generation) CheckEnd(at, before model.Chain, horizon raft.Index) error {
	switch {
	case at.Index < before.Index:
		return BehindError(g, at.Index, before.Index)
	case at.Index == before.Index && at != before, at.Index > max(before.Index, horizon):
		return ForeignError(g, at.Index)
	}
	return nil
}

// AsDamage returns an error for which Damaged is true, if the error of opening a file shows that it is missing or no
// database of rsqld.
func (g Generation) AsDamage(err error) error {
	switch model.SQLiteCode(err) {
	case sqlite.CodeError: // it lacks the internal tables, for example because it is empty
		return model.Damagef("%v", err)
	case sqlite.CodeCantOpen:
		if _, gone := os.Stat(g.File()); errors.Is(gone, fs.ErrNotExist) {
			return model.Damagef("%s is missing", g.File())
		}
	}
	return err
}
