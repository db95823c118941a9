package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"syscall"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/engine"
	"github.com/rsqld/rsqld/db/restore"
	"github.com/rsqld/rsqld/shell/internal/backupdir"
	"github.com/rsqld/rsqld/shell/repl"
)

// clusterBackup saves all databases of a cluster, one after the other.
type clusterBackup struct {
	campaign
	dir   string
	files *backupdir.Writer
	// args are those of the verb backup.
	args []string

	saved  map[engine.DatabaseID]bool
	failed map[engine.DatabaseID]bool
}

func (e *Environment) backUpAll(ctx context.Context, t target, dir string, force, quick bool) (err error) {
	ctx, stop := e.untilSignal(ctx, &exit{exitInterrupted, errors.New("interrupted")}, os.Interrupt, syscall.SIGTERM)
	defer stop()
	progress := startProgress(e.Stderr, "listing the databases")
	defer progress.stop()
	b := &clusterBackup{dir: dir, args: []string{""}, saved: map[engine.DatabaseID]bool{}, failed: map[engine.DatabaseID]bool{}}
	if quick {
		b.args = append(b.args, "quick")
	}
	if b.campaign, err = e.beginCampaign(ctx, t, progress); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, b.Close()) }()
	first, _, err := b.inventory(ctx)
	if err != nil {
		return fmt.Errorf("%w; nothing was written", err)
	}
	if b.files, err = backupdir.Begin(dir, first, force); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, b.files.Close()) }()
	if err := b.saveDatabases(ctx, first.Databases); err != nil {
		return b.abandon(err)
	}
	return b.finish(ctx)
}

// saveDatabases continues after an error that concerns only one database.
func (b *clusterBackup) saveDatabases(ctx context.Context, databases []restore.Database) error {
	for i, d := range databases {
		label := fmt.Sprintf("%d/%d %s", i+1, len(databases), d.Name)
		var file backupdir.File
		err := b.in(ctx, d.Name, func(session repl.Client) (err error) {
			file, err = b.files.Add(d.Name, func(w io.Writer) (uint64, error) { return b.fetch(ctx, session, label, w) })
			return err
		})
		switch {
		case err == nil:
			b.saved[d.ID] = true
			b.progress.printf("%s: %d bytes as of index %d\n", label, file.Bytes, file.Index)
		case errors.Is(err, driver.ErrNoDatabase):
			b.progress.printf("%s: dropped meanwhile\n", label)
		case errors.Is(err, backupdir.ErrWrite):
			return err
		default:
			if stop := b.stopsAll(ctx); stop != nil {
				return stop
			}
			b.failed[d.ID] = true
			b.progress.printf("%s: failed: %s\n", label, repl.Visible(err.Error()))
		}
	}
	return nil
}

// fetch writes the backup of a session's database, and returns its index. The rows of the verb are its stages, and then
// the pieces of the file.
func (b *clusterBackup) fetch(ctx context.Context, session repl.Client, label string, w io.Writer) (uint64, error) {
	var total, written int64
	b.progress.set(label + ": waiting for the node")
	index, err := controlOf(session)(ctx, "backup", b.args, func(row []any) error {
		if piece, is := row[0].([]byte); is {
			written += int64(len(piece))
			b.progress.set(fmt.Sprintf("%s: %d of %d bytes", label, written, total))
			_, err := w.Write(piece)
			return err
		}
		if len(row) != 4 {
			return fmt.Errorf("the node reports its progress in %d columns instead of 4", len(row))
		}
		total, _ = row[2].(int64)
		b.progress.set(fmt.Sprintf("%s: %v", label, row[0]))
		if warning, is := row[3].(string); is {
			b.progress.printf("%s: warning: %s\n", label, repl.Visible(warning))
		}
		return nil
	})
	if err == nil && written != total {
		err = fmt.Errorf("the node sent %d of %d bytes", written, total)
	}
	return index, err
}

// finish writes the manifest. It has the users as of now, so that no token is in it that was revoked meanwhile. Only
// the id of a database tells whether they belong to the saved one.
func (b *clusterBackup) finish(ctx context.Context) error {
	b.progress.set("writing the manifest")
	last, key, err := b.inventory(ctx, "key")
	if err != nil {
		return b.abandon(err)
	}
	failed := databaseNames(restrict(last, func(d restore.Database) bool { return b.failed[d.ID] }))
	later := databaseNames(restrict(last, func(d restore.Database) bool { return !b.saved[d.ID] && !b.failed[d.ID] }))
	last = restrict(last, func(d restore.Database) bool { return b.saved[d.ID] })
	err = b.files.Finish(last, key, failed)
	b.progress.stop()
	switch {
	case errors.Is(err, backupdir.ErrLeftOver):
		return err
	case err != nil:
		return b.abandon(err)
	case failed != nil:
		return fmt.Errorf("the backup lacks %s, and has replaced no earlier one; %s has the other databases until the next backup",
			repl.SomeNames(failed), b.files.Incomplete())
	case later != nil:
		b.progress.printf("note: created during the backup, and not in it: %s\n", repl.SomeNames(later))
	}
	if b.files.Kept != "" {
		b.progress.printf("note: the backup of the former cluster remains in %s until you delete it\n", b.files.Kept)
	}
	b.progress.printf("the backup in %s is complete: databases: %d, users: %d\n", b.dir, len(last.Databases), len(last.Users))
	return nil
}

func (b *clusterBackup) abandon(cause error) error {
	return errors.Join(fmt.Errorf("%w; no backup in %s was made or replaced", cause, b.dir), b.files.Discard())
}
