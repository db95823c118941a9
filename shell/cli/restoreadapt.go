package cli

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/rsqld/rsqld/db/restore"
	"github.com/rsqld/rsqld/shell/internal/repl"
)

// A backup of all databases and an archive are uploaded as they are, unless they come from an execution version that
// differs from the cluster's in what they contain.

// withoutRetired returns what a cluster with an execution version can have of a saved inventory, and warns of the rest.
func (e *Environment) withoutRetired(saved restore.Inventory, execution uint32) restore.Inventory {
	saved, warnings := saved.WithoutRetired(execution)
	for _, warning := range warnings {
		fmt.Fprintf(e.Stderr, "warning: %s\n", repl.Visible(warning))
	}
	return saved
}

// warnOf prints the warnings about the content of a database.
func (p *stageProgress) warnOf(database string, warnings []string) {
	for _, warning := range warnings {
		p.printf("warning: database %s: %s\n", database, warning)
	}
}

// backupAdapter gives the files of a backup the form that a cluster accepts, one at a time.
type backupAdapter struct {
	execution uint32
	progress  *stageProgress
	// dir contains the file that adapt has returned last. It is "" if that is the backup's own.
	dir string
}

func (b *backupAdapter) adapt(ctx context.Context, database string, backup restore.File) (restore.File, error) {
	options := restore.Options{Database: database, FromCluster: true, Execution: b.execution}
	isStale, err := options.NeedsPreparing(ctx, backup.Path)
	if err = errors.Join(err, b.release()); err != nil || !isStale {
		return backup, err
	}
	if b.dir, err = os.MkdirTemp("", "rsqld-restore-"); err != nil {
		return backup, fmt.Errorf("creating a directory for the prepared file: %w; TMPDIR selects its place", err)
	}
	file, err := options.Prepare(ctx, backup.Path, filepath.Join(b.dir, "prepared.sqlite"))
	b.progress.warnOf(database, file.Warnings)
	return file, err
}

// release removes what adapt has created.
func (b *backupAdapter) release() error {
	dir := b.dir
	b.dir = ""
	return os.RemoveAll(dir) // it ignores the empty path
}
