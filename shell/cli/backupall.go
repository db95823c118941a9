package cli

import (
	"context"
	"errors"
	"fmt"
	"os"
	"syscall"

	"github.com/rsqld/rsqld/shell/internal/backupdir"
	"github.com/rsqld/rsqld/shell/internal/clusterbackup"
	"github.com/rsqld/rsqld/shell/internal/repl"
)

// backUpAll saves all databases of a cluster in a directory.
func (e *Environment) backUpAll(ctx context.Context, t target, dir string, force, quick bool) (err error) {
	ctx, stop := e.untilSignal(ctx, &exit{exitInterrupted, errors.New("interrupted")}, os.Interrupt, syscall.SIGTERM)
	defer stop()
	progress := startProgress(e.Stderr, "listing the databases")
	defer progress.stop()
	c, err := e.dialWhole(ctx, t)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, c.Close()) }()
	files, err := backupdir.Begin(dir, c.inventory, force)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, files.Close()) }()
	c.Observer = stepPrinter{progress}
	saved, err := clusterbackup.Backup{Cluster: c.Cluster, Files: files, Quick: quick}.Run(ctx, c.inventory.Databases)
	progress.stop()
	switch {
	case errors.Is(err, backupdir.ErrLeftOver):
		return err
	case err != nil:
		return errors.Join(fmt.Errorf("%w; no backup in %s was made or replaced", err, dir), files.Discard())
	case saved.Failed != nil:
		return fmt.Errorf("the backup lacks %s, and has replaced no earlier one; "+
			"%s has the other databases until the next backup", repl.SomeNames(saved.Failed), files.Incomplete())
	case saved.Later != nil:
		progress.printf("note: created during the backup, and not in it: %s\n", repl.SomeNames(saved.Later))
	}
	if files.Kept != "" {
		progress.printf("note: the backup of the former cluster remains in %s until you delete it\n", files.Kept)
	}
	progress.printf("the backup in %s is complete: databases: %d, users: %d\n",
		dir, len(saved.Databases), len(saved.Users))
	return nil
}
