package engine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"os"

	"github.com/rsqld/rsqld/db/internal/engine/files"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/sqlite"
)

// Export has the content of a RepairedBackup, but is no copy: it reads the pages of the database, and stores only those
// that the cleaning changes. A cluster can restore it without PrepareRestore. Only one goroutine may use it at a time.
type Export struct {
	Bytes int64
	// Warnings are those of Backup.
	Warnings []string

	// conn uses overlay, which consists of the snapshot of base and of the changed pages.
	base, conn *sqlite.Conn
	overlay    *sqlite.Overlay
	changed    *os.File
}

// Export cleans and checks the current content, and leaves the database unchanged. It holds a read transaction, so it
// is for past states, to which no entries are applied. The caller must close the Export before the engine.
func (e *Engine) Export(ctx context.Context, watch func(BackupState)) (*Export, error) {
	if e.closed.Load() {
		return nil, model.ErrClosed
	}
	if err := cmp.Or(e.Quarantined(), e.Damage()); err != nil {
		return nil, err
	}
	x := new(Export)
	err := x.open(e)
	if err == nil {
		stop := context.AfterFunc(ctx, x.conn.Interrupt)
		x.Warnings, err = clean(x.conn, files.FullCheck, files.RebuildIndexes, func(stage BackupStage) {
			watch(BackupState{Stage: stage, Index: e.Applied()})
		})
		stop()
	}
	if err == nil {
		x.Bytes, err = model.DatabaseSize(x.conn)
	}
	if err := cmp.Or(context.Cause(ctx), x.explain(err)); err != nil {
		return nil, errors.Join(fmt.Errorf("making a backup: %w", err), x.Close())
	}
	watch(BackupState{Stage: BackupReady, Index: e.Applied(), Bytes: x.Bytes})
	return x, nil
}

func (x *Export) open(e *Engine) (err error) {
	x.changed, err = e.disk.CreateTemp()
	if err != nil {
		return err
	}
	x.base, err = e.openChecked(sqlite.CheckpointOptions())
	if err != nil {
		return err
	}
	if err := x.base.Exec("BEGIN"); err != nil {
		return err
	}
	x.overlay, err = sqlite.NewOverlay(x.base, x.changed, math.MaxInt64)
	if err != nil {
		return err
	}
	options := files.ScratchOptions()
	options.View, options.Create, options.TempDir = x.overlay, true, e.disk.TempDir()
	x.conn, err = sqlite.Open(x.changed.Name()+".view", options)
	if err != nil {
		return err
	}
	// The header counts transactions, and a backup has one for leaving WAL mode. With this one, all bytes are equal.
	version, err := model.QueryInt(x.conn, "PRAGMA user_version")
	if err != nil {
		return err
	}
	return x.conn.Exec(fmt.Sprint("PRAGMA user_version=", version))
}

// explain replaces an error by its cause in the overlay, for which SQLite has only a result code.
func (x *Export) explain(err error) error {
	if err == nil || x.overlay == nil {
		return err
	}
	return cmp.Or(x.overlay.Err(), err)
}

// ReadAt implements io.ReaderAt.
func (x *Export) ReadAt(p []byte, offset int64) (n int, err error) {
	page, err := x.conn.Internal("SELECT data FROM builtin.sqlite_dbpage WHERE pgno = ?")
	if err != nil {
		return 0, err
	}
	defer page.Release()
	for n < len(p) {
		at := offset + int64(n)
		if err := page.BindInt64(1, at/sqlite.PageSize+1); err != nil {
			return n, err
		}
		if exists, err := page.Step(); !exists || err != nil {
			return n, cmp.Or(x.explain(err), io.EOF)
		}
		n += copy(p[n:], page.ColumnRaw(0)[at%sqlite.PageSize:])
		if err := page.Reset(); err != nil {
			return n, err
		}
	}
	return n, nil
}

// Close removes the changed pages.
func (x *Export) Close() (err error) {
	if x.conn != nil {
		err = x.conn.Close()
	}
	if x.overlay != nil {
		x.overlay.Close()
	}
	if x.base != nil {
		err = errors.Join(err, x.base.Close())
	}
	if x.changed != nil {
		err = errors.Join(err, x.changed.Close(), os.Remove(x.changed.Name()))
	}
	*x = Export{}
	return err
}
