package engine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/rsqld/rsqld/db/internal/engine/files"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/read"
	"github.com/rsqld/rsqld/db/internal/engine/system"
	"github.com/rsqld/rsqld/db/internal/share"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/snapshot"
)

// A backup copies the pages of the frozen database to a separate file. Then the engine's tables, which contain keys of
// tokens, are dropped from the copy and overwritten with zeros, and free pages are removed. SQLite can open the file
// without a -wal file. All rows keep their rowids, which VACUUM INTO does not guarantee.

// BackupStage is a stage of a backup.
type BackupStage string

// The stages, in their order.
const (
	BackupCopying  BackupStage = "copying"  // copying the pages of one moment
	BackupCleaning BackupStage = "cleaning" // removing the engine's tables and free pages
	BackupChecking BackupStage = "checking" // checking pages, rows and indexes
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
	temp *read.TempSpace
}

// Backup creates a backup of the current content. It calls watch at the beginning of each stage. Reads and entries are
// executed meanwhile. It returns the cause if ctx ends, ErrClosed if the engine is closed, and ErrBackupDamaged if the
// copy is damaged. The caller must close the Backup.
func (e *Engine) Backup(ctx context.Context, watch func(BackupState)) (*Backup, error) {
	return e.backup(ctx, watch, files.FullCheck, nil)
}

// QuickBackup is like Backup, but does not compare the indexes of the copy with their tables.
func (e *Engine) QuickBackup(ctx context.Context, watch func(BackupState)) (*Backup, error) {
	return e.backup(ctx, watch, files.QuickCheck, nil)
}

// Copy is like Backup, but does not check the copy. It can be used to save the readable rows of a damaged database.
func (e *Engine) Copy(ctx context.Context, watch func(BackupState)) (*Backup, error) {
	return e.backup(ctx, watch, files.NoCheck, nil)
}

// backup makes a copy. repair may be nil.
func (e *Engine) backup(
	ctx context.Context, watch func(BackupState), check files.IntegrityCheck, repair indexRepair,
) (*Backup, error) {
	e.connecting.RLock()
	defer e.connecting.RUnlock()
	if e.closed.Load() {
		return nil, model.ErrClosed
	}
	err := e.Quarantined()
	if check != files.NoCheck {
		err = cmp.Or(err, e.Damage())
	}
	if err != nil {
		return nil, err
	}
	work, cancel := e.within(ctx)
	defer cancel()
	temp := e.reads.TempOf(share.UserOf(ctx))
	b := &Backup{
		temp: temp,
		reading: temp.Limited(sqlite.Options{
			ReadOnly: true, Pragmas: []sqlite.Pragma{{Name: "temp_store", Value: "file"}},
		}),
	}
	generation := e.generation.Load()
	err = b.copy(work, e, watch)
	if err == nil {
		err = b.finish(work, e, watch, check, repair)
	}
	// A cancellation reaches SQLite a moment later, and has no effect there between two statements.
	err = cmp.Or(err, ctx.Err())
	if err != nil {
		if b.image != nil {
			err = errors.Join(err, b.Close())
		}
		e.noteDamage(generation, err)
		return nil, fmt.Errorf("making a backup: %w", cmp.Or(context.Cause(work), context.Cause(ctx), err))
	}
	return b, nil
}

// copy copies the pages of one moment.
func (b *Backup) copy(ctx context.Context, e *Engine, watch func(BackupState)) (err error) {
	g := e.generation.Load()
	conn, err := e.openChecked(b.temp.Limited(sqlite.CheckpointOptions()))
	if err != nil {
		return err
	}
	var s system.State
	if err = conn.Exec("BEGIN"); err == nil {
		err = s.LoadMeta(conn)
	}
	if err == nil {
		b.Bytes, err = model.DatabaseSize(conn)
	}
	if err != nil {
		return errors.Join(err, conn.Close())
	}
	scratch := e.disk.NewScratch()
	pages := files.Freeze(*g, conn, scratch)
	b.Index, b.Stage = s.Base.Applied.Index, BackupCopying
	watch(b.BackupState)
	b.image, err = snapshot.Compose(ctx, e.config.SnapshotDir, e.Cluster(), s.Base, func(to io.Writer) error {
		return e.disk.WriteCopy(to, pages, b.Bytes)
	})
	pages.Close()
	return errors.Join(err, scratch.Close())
}

// finish converts the copy to a plain database, and checks it.
func (b *Backup) finish(
	ctx context.Context, e *Engine, watch func(BackupState), check files.IntegrityCheck, repair indexRepair,
) error {
	conn, err := sqlite.Open(b.Path(), b.temp.Limited(files.ScratchOptions()))
	if err != nil {
		return err
	}
	stop := context.AfterFunc(ctx, conn.Interrupt)
	b.Warnings, err = clean(conn, check, repair, func(stage BackupStage) {
		b.Stage = stage
		watch(b.BackupState)
	})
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

// clean removes the engine's tables and the free pages from a copy, and checks it. repair may be nil.
func clean(
	conn *sqlite.Conn, check files.IntegrityCheck, repair indexRepair, begin func(BackupStage),
) (warnings []string, err error) {
	begin(BackupCleaning)
	if err := files.DropInternal(conn); err != nil || check == files.NoCheck {
		return nil, err
	}
	begin(BackupChecking)
	warnings, err = check.Run(conn)
	if repair == nil || !errors.Is(err, files.ErrIndexes) {
		return warnings, err
	}
	repairs, err := repair(conn)
	if err != nil {
		return nil, err
	}
	warnings, err = check.Run(conn)
	return append(repairs, warnings...), err
}

// Check reads a database completely, and returns an error if it is damaged, lacks entries or is another one.
func (s *Set) Check(id model.DatabaseID) error {
	e, err := s.Engine(id)
	if err != nil {
		return err
	}
	return cmp.Or(e.Quarantined(), e.generation.Load().Check())
}

// Path returns the path of the file, which must not be changed.
func (b *Backup) Path() string { return b.image.Path() }

// Open returns a read-only connection to the file, within the limits of the node for memory and temporary files.
func (b *Backup) Open() (*sqlite.Conn, error) { return sqlite.Open(b.Path(), b.reading) }

// ReadAt implements io.ReaderAt.
func (b *Backup) ReadAt(p []byte, offset int64) (int, error) { return b.image.ReadAt(p, offset) }

// Close removes the file.
func (b *Backup) Close() error { return b.image.Close() }

// Discard closes a backup on a running node, whose writers must not wait for the removal of a large file. It destroys
// the content, also for those who have opened or linked the file.
func Discard(b *Backup) error { return errors.Join(files.Shrink(b.Path()), b.Close()) }

// RepairedBackup is like Backup, but rebuilds indexes that disagree with their tables, and says so in Backup.Warnings.
// It is for past states, in which no one can run REINDEX. On a running node, the table may be what is damaged.
func (e *Engine) RepairedBackup(ctx context.Context, watch func(BackupState)) (*Backup, error) {
	return e.backup(ctx, watch, files.FullCheck, files.RebuildIndexes)
}

// indexRepair changes a copy in which a check has found only wrong indexes. It returns warnings about what it has done.
type indexRepair func(conn *sqlite.Conn) (warnings []string, err error)
