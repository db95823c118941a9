package engine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/rsqld/rsqld/db/internal/share"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/snapshot"
)

// A backup starts like a snapshot: it copies the pages of one read transaction to a separate file, so that the
// transaction does not stay open while a client downloads the backup. Then the engine's tables, which contain keys of
// tokens, are dropped from the copy and overwritten with zeros, and free pages are removed. SQLite can open the file
// without a -wal file. All rows keep their rowids, which VACUUM INTO does not guarantee.

// ErrBackupDamaged reports that the copy of the database is damaged, and therefore the database too.
var ErrBackupDamaged = errors.New("the copy of the database is damaged")

// ErrBackupSpace reports that a copy of the database would leave too little free disk space on the node.
var ErrBackupSpace = errors.New("not enough room for a copy of the database")

// ErrTempSpace reports that the temporary files of a read, trial or transaction exceed their limit or the disk space.
var ErrTempSpace = errors.New("not enough room for temporary files")

// BackupStage is a stage of a backup.
type BackupStage string

// The stages, in their order.
const (
	BackupCopying  BackupStage = "copying"  // copying the pages of one read transaction
	BackupCleaning BackupStage = "cleaning" // removing the engine's tables and free pages
	BackupChecking BackupStage = "checking" // running PRAGMA integrity_check
	BackupReady    BackupStage = "ready"
)

// BackupState is the progress of a backup. Index and Bytes are 0 before the first page is copied.
type BackupState struct {
	Stage BackupStage
	Index raft.Index // of the last entry in the backup
	Bytes int64      // size of the file, or of the database until the stage is BackupReady
}

// Backup is a plain SQLite database with the content as of one applied index, without the engine's tables. Its methods
// may be called concurrently.
type Backup struct {
	BackupState
	// Warnings contains results of PRAGMA integrity_check that statements can cause in an undamaged file: a row that
	// violates a CHECK or NOT NULL, or a full-text index that is inconsistent with its text.
	Warnings []string
	image    *snapshot.Image
	reading  sqlite.Options
	// temp counts the temporary files for the user who makes the backup.
	temp *tempSpace
}

// Backup creates a backup of the current content. It calls watch at the beginning of each stage. Reads and entries are
// executed meanwhile. It returns the cause if ctx ends, ErrClosed if the engine is closed, and ErrBackupDamaged if the
// copy is damaged. The caller must close the Backup.
func (e *Engine) Backup(ctx context.Context, watch func(BackupState)) (*Backup, error) {
	return e.backup(ctx, watch, fullCheck, nil)
}

// QuickBackup is like Backup, but does not compare the indexes of the copy with their tables.
func (e *Engine) QuickBackup(ctx context.Context, watch func(BackupState)) (*Backup, error) {
	return e.backup(ctx, watch, quickCheck, nil)
}

// Copy is like Backup, but does not check the copy. It can be used to save the readable rows of a damaged database.
func (e *Engine) Copy(ctx context.Context, watch func(BackupState)) (*Backup, error) {
	return e.backup(ctx, watch, noCheck, nil)
}

// backup makes a copy. repair may be nil.
func (e *Engine) backup(
	ctx context.Context, watch func(BackupState), check integrityCheck, repair indexRepair,
) (*Backup, error) {
	e.connecting.RLock()
	defer e.connecting.RUnlock()
	if e.closed.Load() {
		return nil, ErrClosed
	}
	err := e.Quarantined()
	if check != noCheck {
		err = cmp.Or(err, e.Damage())
	}
	if err != nil {
		return nil, err
	}
	work, cancel := e.within(ctx)
	defer cancel()
	temp := e.tempOf(share.UserOf(ctx))
	b := &Backup{temp: temp, reading: temp.limited(sqlite.Options{ReadOnly: true, Pragmas: []sqlite.Pragma{{Name: "temp_store", Value: "file"}}})}
	generation := e.generation.Load()
	err = b.copy(work, e, watch)
	if err == nil {
		err = b.finish(work, e, watch, check, repair)
	}
	// A cancellation reaches SQLite a moment later, and has no effect there between two statements.
	if err = cmp.Or(err, ctx.Err()); err != nil {
		if b.image != nil {
			err = errors.Join(err, b.Close())
		}
		e.noteDamage(generation, err)
		return nil, fmt.Errorf("making a backup: %w", cmp.Or(context.Cause(work), context.Cause(ctx), err))
	}
	return b, nil
}

// copy copies the pages of one read transaction.
func (b *Backup) copy(ctx context.Context, e *Engine, watch func(BackupState)) error {
	conn, err := e.openChecked(b.temp.limited(sqlite.CheckpointOptions()))
	if err != nil {
		return err
	}
	b.image, err = snapshot.Take(ctx, conn, e.config.SnapshotDir, e.Cluster(), func() (raft.Base, error) {
		s := new(state)
		if err := s.loadMeta(conn); err != nil {
			return raft.Base{}, err
		}
		b.Index, b.Stage = s.base.Applied.Index, BackupCopying
		var err error
		if b.Bytes, err = databaseSize(conn); err == nil {
			err = e.roomFor(b.Bytes)
		}
		watch(b.BackupState)
		return s.base, err
	})
	return errors.Join(err, conn.Close())
}

// databaseSize returns the size of a database in bytes, as of the open read transaction.
func databaseSize(conn *sqlite.Conn) (int64, error) {
	return queryInt(conn, "SELECT page_count * page_size FROM pragma_page_count, pragma_page_size")
}

// roomFor returns an error if a copy of this size would fill the disk.
func (e *Engine) roomFor(bytes int64) error { return e.checkRoom(e.config.SnapshotDir, "copy", bytes) }

// checkRoom returns an error if a file of this size would leave less than Config.Reserve in dir. The error calls the file
// what.
func (e *Engine) checkRoom(dir, what string, bytes int64) error {
	free, err := e.freeSpace(dir)
	if err == nil && free < bytes+e.config.Reserve {
		err = fmt.Errorf("%w: %d MiB are free in %s, and the %s takes %d MiB and leaves %d", ErrBackupSpace,
			free>>20, dir, what, bytes>>20, e.config.Reserve>>20)
	}
	return err
}

// finish converts the copy to a plain database, and checks it.
func (b *Backup) finish(
	ctx context.Context, e *Engine, watch func(BackupState), check integrityCheck, repair indexRepair,
) error {
	conn, err := sqlite.Open(b.Path(), b.temp.limited(scratchOptions()))
	if err != nil {
		return err
	}
	stop := context.AfterFunc(ctx, conn.Interrupt)
	b.Stage = BackupCleaning
	watch(b.BackupState)
	if err = dropInternal(conn); err == nil && check != noCheck {
		b.Stage = BackupChecking
		watch(b.BackupState)
		b.Warnings, err = check.run(conn)
	}
	if repair != nil && errors.Is(err, errIndexes) {
		var repairs []string
		if repairs, err = repair(conn); err == nil {
			b.Warnings, err = check.run(conn)
			b.Warnings = append(repairs, b.Warnings...)
		}
	}
	stop()
	if err := errors.Join(err, conn.Close()); err != nil {
		return err
	}
	file, err := os.Stat(b.Path())
	if err != nil {
		return err
	}
	b.Stage, b.Bytes = BackupReady, file.Size()
	watch(b.BackupState)
	return nil
}

// scratchOptions returns the options for a file that is deleted after any error: no journal and no syncs. Without a
// journal the file also leaves WAL mode (sqlite.org/wal.html#persistence_of_wal_mode). Deleted content, including the
// schema, is overwritten.
func scratchOptions() sqlite.Options {
	return sqlite.Options{Pragmas: []sqlite.Pragma{
		{Name: "journal_mode", Value: "off", Want: "off"},
		{Name: "synchronous", Value: "off", Want: "0"},
		{Name: "secure_delete", Value: "on", Want: "1"},
		{Name: "foreign_keys", Value: "off", Want: "0"},
		{Name: "trusted_schema", Value: "off", Want: "0"},
		{Name: "temp_store", Value: "file", Want: "1"},
		{Name: "mmap_size", Value: "0"},
	}}
}

// dropInternal drops the engine's tables and removes free pages from the file.
func dropInternal(conn *sqlite.Conn) error {
	const internal = `SELECT format('DROP TABLE "%w"', name) FROM sqlite_schema
		WHERE type = 'table' AND name LIKE '\_rsqld%' ESCAPE '\'`
	drops, err := queryAll(conn, internal, func(stmt *sqlite.Stmt) string { return stmt.ColumnText(0) })
	if err != nil {
		return err
	}
	for _, drop := range drops {
		if err := conn.Exec(drop); err != nil {
			return fmt.Errorf("dropping the internal tables: %w", err)
		}
	}
	if err := conn.Exec("PRAGMA incremental_vacuum"); err != nil {
		return fmt.Errorf("removing free pages: %w", err)
	}
	return nil
}

// maxProblems is the maximum number of problems that an error lists.
const maxProblems = 5

// warningPrefixes contains the prefixes of problems in PRAGMA integrity_check that statements can cause in an undamaged
// file.
var warningPrefixes = []string{
	"CHECK constraint failed in ", "NULL value in ", // ADD COLUMN accepts NOT NULL DEFAULT -NULL
	"malformed inverted index for FTS", "unable to validate the inverted index for FTS",
}

// aboutIndex matches the problems in PRAGMA integrity_check that REINDEX repairs.
var aboutIndex = regexp.MustCompile(`^(row -?\d+ (missing|values differ) from|wrong # of entries in|non-unique entry in) index `)

// errIndexes is wrapped by the error of a check that has found only such problems.
var errIndexes = errors.New("REINDEX repairs these indexes")

// integrityCheck is the PRAGMA that checks a database.
type integrityCheck string

const (
	noCheck    integrityCheck = ""
	quickCheck integrityCheck = "quick_check" // takes linear time, because it does not look up rows in indexes
	fullCheck  integrityCheck = "integrity_check"
)

// run returns ErrBackupDamaged for problems that are not warnings.
func (check integrityCheck) run(conn *sqlite.Conn) (warnings []string, err error) {
	var problems []string
	onlyIndexes := true
	err = queryInternal(conn, "PRAGMA "+string(check), func(stmt *sqlite.Stmt) error {
		problem, list := stmt.ColumnText(0), &problems
		if slices.ContainsFunc(warningPrefixes, func(prefix string) bool { return strings.HasPrefix(problem, prefix) }) {
			list = &warnings
		} else if !aboutIndex.MatchString(problem) {
			onlyIndexes = false
		}
		if problem != "ok" && len(*list) < maxProblems {
			*list = append(*list, problem)
		}
		return nil
	})
	if err == nil && len(problems) > 0 {
		err = fmt.Errorf("%w: %s", ErrBackupDamaged, strings.Join(problems, "; "))
		if onlyIndexes {
			err = fmt.Errorf("%w: %w", err, errIndexes)
		}
	}
	return warnings, err
}

// Check reads all databases in a directory, which must not be open, and returns an error if one is damaged.
func Check(dir string) error {
	g, isNew, err := findGeneration(dir)
	if err != nil || isNew {
		return err
	}
	if err := g.check(); err != nil {
		return err
	}
	return g.namedFiles().eachStored(func(_ DatabaseID, named generation) error { return named.check() })
}

// Check reads a database completely, and returns an error if it is damaged, lacks entries or is another one.
func (s *Set) Check(id DatabaseID) error {
	e, err := s.Engine(id)
	if err != nil {
		return err
	}
	return cmp.Or(e.Quarantined(), e.generation.Load().check())
}

// check reads the whole database of a generation.
func (g generation) check() error {
	conn, err := g.open(sqlite.CheckpointOptions())
	if err != nil {
		return err
	}
	if _, err = fullCheck.run(conn); errors.Is(err, errIndexes) {
		err = nil // all copies may have them, and the database is usable
	}
	return errors.Join(err, conn.Close())
}

// Path returns the path of the file, which must not be changed.
func (b *Backup) Path() string { return b.image.Path() }

// Open returns a read-only connection to the file, within the limits of the node for memory and temporary files.
func (b *Backup) Open() (*sqlite.Conn, error) { return sqlite.Open(b.Path(), b.reading) }

// ReadAt implements io.ReaderAt.
func (b *Backup) ReadAt(p []byte, offset int64) (int, error) { return b.image.ReadAt(p, offset) }

// Close removes the file.
func (b *Backup) Close() error { return b.image.Close() }
