package clusterbackup

import (
	"context"
	"errors"
	"io"

	"github.com/rsqld/rsqld/db/control"
	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/restore"
	"github.com/rsqld/rsqld/shell/internal/backupdir"
)

// Backup saves the databases of a cluster in a directory.
type Backup struct {
	Cluster
	Files *backupdir.Writer
	// Quick does not compare indexes with their tables.
	Quick bool
}

// Saved describes a backup that has a manifest.
type Saved struct {
	restore.Inventory
	// Failed names the databases that could not be saved, and Later those that were created meanwhile.
	Failed, Later []string
}

// Run saves databases and writes the manifest. It has the users as of the end, so that no token is in it that was
// revoked meanwhile. Only the id of a database tells whether they belong to the saved one.
func (b Backup) Run(ctx context.Context, databases []restore.Database) (s Saved, err error) {
	saved, failed := make(map[restore.DatabaseID]bool), make(map[restore.DatabaseID]bool)
	for i, d := range databases {
		step := Step{i + 1, len(databases), d.Name}
		switch file, err := b.save(ctx, step); {
		case err == nil:
			saved[d.ID] = true
			b.Observer.Saved(step, file)
		case errors.Is(err, driver.ErrNoDatabase):
			b.Observer.Dropped(step)
		case errors.Is(err, backupdir.ErrWrite):
			return s, err
		default:
			if stop := b.stopsAll(ctx); stop != nil {
				return s, stop
			}
			failed[d.ID] = true
			b.Observer.Failed(step, err)
		}
	}
	last, key, err := b.inventory(ctx, true)
	if err != nil {
		return s, err
	}
	s.Inventory = Restrict(last, func(d restore.Database) bool { return saved[d.ID] })
	for _, d := range last.Databases {
		if failed[d.ID] {
			s.Failed = append(s.Failed, d.Name)
		} else if !saved[d.ID] {
			s.Later = append(s.Later, d.Name)
		}
	}
	return s, b.Files.Finish(s.Inventory, key, s.Failed)
}

func (b Backup) save(ctx context.Context, step Step) (file backupdir.File, err error) {
	err = b.in(ctx, step.Name, func(session *driver.Conn) (err error) {
		b.Observer.Stage(step, "waiting for the node")
		file, err = b.Files.Add(step.Name, func(w io.Writer) (uint64, error) {
			d := &download{to: w, observer: b.Observer, step: step}
			return control.New(session.Control).Backup(ctx, d, control.BackupOptions{Quick: b.Quick, Progress: d.stage})
		})
		return err
	})
	return file, err
}

// download reports the progress of one file.
type download struct {
	to             io.Writer
	observer       Observer
	step           Step
	written, total int64
}

func (d *download) stage(s control.BackupStage) {
	d.total = s.Bytes
	d.observer.Stage(d.step, s.Stage)
	if s.Warning != "" {
		d.observer.Warning(d.step, s.Warning)
	}
}

func (d *download) Write(piece []byte) (int, error) {
	d.written += int64(len(piece))
	d.observer.Transferred(d.step, d.written, d.total)
	return d.to.Write(piece)
}
