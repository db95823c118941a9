package clusterbackup

import (
	"context"
	"fmt"

	"github.com/rsqld/rsqld/db/control"
	"github.com/rsqld/rsqld/db/restore"
)

// A restore records in a setting which saved database it has put under a name, so that it can be repeated after the
// content and the tokens have changed.

const (
	// originSetting is followed by the name of the database.
	originSetting = "restore.origin."
	// firstWithOrigins is the first execution version that has it.
	firstWithOrigins = 6
)

// origin returns the value of the setting. It ends with the present id, because the name could pass to another tenant
// just before the setting is stored.
func (r *Restore) origin(saved restore.Database, present restore.DatabaseID) string {
	return fmt.Sprintf("%s/%d/%d", r.Saved.Cluster, saved.ID, present)
}

// ReadOrigins asks the cluster what earlier restores have recorded. It must precede Ownership.
func (r *Restore) ReadOrigins(ctx context.Context) error {
	if r.status != nil {
		return nil
	}
	return r.administer(ctx, func(admin control.Client) (err error) {
		r.status, err = admin.Status(ctx)
		return err
	})
}

// Execution returns the execution version of the cluster after ReadOrigins, or 0 if its node does not report it.
func (r *Restore) Execution() uint32 { return restore.ExecutionOf(r.status) }

func (r *Restore) isOrigin(saved restore.Database, present restore.DatabaseID) bool {
	return r.status["setting."+originSetting+saved.Name] == r.origin(saved, present)
}

// Ownership compares a saved database with the one that has its name now, and accepts one that was restored from it.
func (r *Restore) Ownership(d restore.Database) Ownership {
	o := OwnershipOf(d, r.Saved, r.Present)
	now, _ := databaseOf(r.Present, d.Name)
	o.IsDoubtful = o.IsDoubtful && !r.isOrigin(d, now.ID)
	return o
}

// recordOrigin stores the setting if a later restore needs it, and the cluster can. A database that has its own rows
// again loses the record of an earlier restore.
func (r *Restore) recordOrigin(ctx context.Context, d restore.Database, present restore.DatabaseID) error {
	if r.Execution() < firstWithOrigins {
		return nil
	}
	name, origin := originSetting+d.Name, r.origin(d, present)
	if d.ID == restore.DefaultID || r.Saved.Cluster == r.Present.Cluster && d.ID == present {
		origin = ""
	}
	return r.set(ctx, map[string]string{name: origin}, map[string]string{name: r.status["setting."+name]})
}
