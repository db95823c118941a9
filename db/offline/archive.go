package offline

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/rsqld/rsqld/db/archive"
	"github.com/rsqld/rsqld/db/internal/engine"
	"github.com/rsqld/rsqld/db/internal/engine/files"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/restore"
	"github.com/rsqld/rsqld/raft"
)

// Restored is a cluster at one moment of its archive. Its files are in the directory of the archive.Restorer.
type Restored struct {
	restore.Inventory
	// Index is the last entry that the databases contain, and Time its time.
	Index raft.Index
	Time  time.Time
	// Members is the number of nodes that the cluster had.
	Members int

	set *engine.Set
}

// RestoreArchive returns the cluster at a moment of a history. The caller must close it.
func RestoreArchive(ctx context.Context, r *archive.Restorer, h *archive.History, at archive.Target) (*Restored, error) {
	set, err := r.RestoreSet(ctx, h, at)
	if err != nil {
		return nil, err
	}
	return &Restored{
		Inventory: restore.TakeInventory(set.Default()), Index: set.Applied(), Time: time.Unix(0, set.LastTime()).UTC(),
		Members: len(set.Default().Members()), set: set,
	}, nil
}

// Lookup returns the database that has a name.
func (r *Restored) Lookup(name string) (_ restore.Database, exists bool) {
	for _, d := range r.Databases {
		if d.Name == name {
			return d, true
		}
	}
	return restore.Database{}, false
}

// Bytes returns the size of a database.
func (r *Restored) Bytes(d restore.Database) int64 { return r.set.SizeOf(d.ID) }

// Export is the content of a plain SQLite file.
type Export = engine.Export

// Export returns the checked content of a database, and calls progress with each stage of the work. The caller must
// close the Export before r.
func (r *Restored) Export(ctx context.Context, d restore.Database, progress func(stage string)) (*Export, error) {
	database, err := r.set.Engine(d.ID)
	if outage := r.set.Outage(d.ID); outage != nil && outage.Entry() != 0 {
		return nil, fmt.Errorf("database %s cannot execute entry %d; restore it with --index %d: %w",
			d.Name, outage.Entry(), outage.Entry()-1, files.ErrBackupDamaged)
	} else if outage != nil {
		return nil, fmt.Errorf("database %s was damaged or missing in each snapshot that leads to this moment: %w",
			d.Name, files.ErrBackupDamaged)
	}
	var export *Export
	if err == nil {
		export, err = database.Export(ctx, func(s engine.BackupState) {
			if s.Stage == engine.BackupReady {
				progress("the database " + d.Name + " is checked")
			} else {
				progress(string(s.Stage) + " the database " + d.Name)
			}
		})
	}
	if err != nil {
		return nil, fmt.Errorf("database %s: %w", d.Name, err)
	}
	return export, nil
}

// Close closes the databases, and keeps their files, with which a later restore can continue.
func (r *Restored) Close() error { return r.set.Close() }

// IsDamage reports whether an error of a restore or an export concerns only the content of one database.
func IsDamage(err error) bool {
	return errors.Is(err, files.ErrBackupDamaged) || model.Damaged(err) || errors.Is(err, archive.ErrSuspect)
}
