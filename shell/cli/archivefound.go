package cli

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/archive"
	"github.com/rsqld/rsqld/db/engine"
	"github.com/rsqld/rsqld/db/restore"
	"github.com/rsqld/rsqld/raft/wal"
	"github.com/rsqld/rsqld/shell/internal/clusterbackup"
)

// founding is the content of a new cluster from an archive.
type founding struct {
	job    *archiveJob
	set    *engine.Set
	former formerCluster
	// file is a path for the copy of one database.
	file string
	// damage contains the errors of the databases that were omitted, and removed from former.
	damage []error
}

// omissions returns an error that names what the new cluster lacks, or nil.
func (f *founding) omissions() error {
	if f.damage == nil {
		return nil
	}
	return fmt.Errorf("the new cluster is complete except for these databases; restore each from an earlier moment, with --database and --time:\n%w",
		errors.Join(f.damage...))
}

// foundFrom founds a new cluster in a data directory. The directory appears when it is complete.
func (e *Environment) foundFrom(ctx context.Context, f *founding) error {
	dir := f.job.options.data
	outer := filepath.Clean(dir) + ".part"
	if err := os.RemoveAll(outer); err != nil { // of an interrupted restore
		return err
	}
	part := filepath.Join(outer, filepath.Base(dir)) // the last element is the name of the node
	n, err := e.open(ctx, db.Config{Data: part, Listen: "127.0.0.1:0"})
	if err != nil {
		return err
	}
	progress := startProgress(e.Stderr, "restoring the settings")
	defer progress.stop()
	c, err := e.dialWhole(ctx, target{address: n.Address(), credential: filepath.Join(part, "admin.pem"), leader: true})
	if err == nil {
		err = errors.Join(f.fill(ctx, c, progress), c.Close())
	}
	if err = errors.Join(err, n.Close(ctx)); err == nil {
		err = errors.Join(os.Rename(part, dir), os.Remove(outer), wal.OS().SyncDir(filepath.Dir(outer)))
	}
	return err
}

// fill gives the new cluster the databases that are not damaged. It fails if there is none.
func (f *founding) fill(ctx context.Context, c wholeCluster, progress *stageProgress) error {
	c.Observer = stepPrinter{progress}
	r := &clusterbackup.Restore{Cluster: c.Cluster, Saved: f.former.Inventory, Present: c.inventory}
	r.File = func(d restore.Database) (engine.Restorable, error) { return f.prepare(ctx, d, progress) }
	if err := r.Run(ctx); err != nil {
		return err
	}
	for _, name := range slices.Sorted(maps.Keys(r.Failures)) {
		if !isDamage(r.Failures[name]) {
			return fmt.Errorf("no cluster was created, because %s has failed: %w", name, r.Failures[name])
		}
		f.damage = append(f.damage, r.Failures[name])
	}
	if f.former.Inventory = r.Restored(); r.Done == nil {
		return errors.Join(f.damage...)
	}
	if !f.job.options.keepTokens {
		return nil
	}
	return f.keepTokens(ctx, &userRestore{databases: r, progress: progress})
}

// prepare returns the content of a database. It replaces the files of the previous one.
func (f *founding) prepare(ctx context.Context, d restore.Database, progress *stageProgress) (engine.Restorable, error) {
	if err := f.job.suspects[d.ID]; err != nil {
		return engine.Restorable{}, err
	}
	prepared := f.file + ".prepared"
	if err := os.RemoveAll(prepared); err != nil {
		return engine.Restorable{}, err
	}
	if err := saveBackup(ctx, f.set, engine.Database{ID: d.ID, Name: d.Name}, f.file, progress); err != nil {
		return engine.Restorable{}, err
	}
	options := engine.RestoreOptions{Database: d.Name}
	options.MaxValue, _ = strconv.ParseInt(f.former.Settings[engine.SettingMaxValue], 10, 64) // 0 for the default
	file, err := options.Prepare(ctx, f.file, prepared)
	for _, warning := range file.Warnings {
		progress.printf("warning: database %s: %s\n", d.Name, warning)
	}
	return file, err
}

// restoreKey returns the key of the newest authority that has a usable one, or nil.
func (f *founding) restoreKey(ctx context.Context, progress *stageProgress) ([]byte, error) {
	for i, authority := range f.former.Authorities {
		switch key, err := archive.ReadRestoreKey(ctx, f.job.restorer.Store, authority); {
		case errors.Is(err, fs.ErrNotExist):
		case errors.Is(err, archive.ErrDamaged), errors.Is(err, archive.ErrKey):
			progress.printf("warning: %v\n", err)
		case err == nil && i > 0:
			progress.printf("warning: the newest authority has no restore key, so tokens made since `rsqld ca rotate` " +
				"are valid only over HTTP; the shell and the Go driver need new ones\n")
			return key, nil
		default:
			return key, err
		}
	}
	return nil, nil
}

// keepTokens restores the users with their tokens.
func (f *founding) keepTokens(ctx context.Context, users *userRestore) error {
	key, err := f.restoreKey(ctx, users.progress)
	if err != nil {
		return err
	}
	if err := users.keepTokens(f.former.Inventory, key); err != nil {
		return err
	}
	err = users.run(ctx)
	if errors.Is(err, errOtherRights) { // only the first administrator can exist
		users.progress.printf("warning: %v\n", err)
		return nil
	}
	return err
}
