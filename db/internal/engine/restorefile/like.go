package restorefile

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/rsqld/rsqld/db/internal/engine/likecheck"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/db/sqltext"
)

// checkLike rejects a file that was prepared for the other meaning of LIKE and GLOB. Before the rule UniformLike, a
// database can have stale columns, and its copies must still be accepted.
func checkLike(conn *sqlite.Conn, version uint32) error {
	conflicts, err := likecheck.Conflicts(conn)
	if model.Damaged(err) { // the check of the content describes it
		return nil
	}
	for _, c := range conflicts {
		if c.IndexDiffers || (c.StaleColumn != "" && model.UniformLike.In(version)) {
			return fmt.Errorf("%w: in the table %s, %s, because LIKE or GLOB has another result for a blob in execution "+
				"version %d; repeat the restore with the program of the cluster's release, which computes it again",
				model.ErrNotRestorable, sqltext.QuoteName(c.Table), c.Problem(), version)
		}
	}
	return err
}

// NeedsPreparing reports whether LIKE or GLOB has another result in the cluster for the blobs in a backup of rsqld. If not,
// the cluster accepts the backup as it is.
func (o RestoreOptions) NeedsPreparing(ctx context.Context, path string) (bool, error) {
	options := likecheck.Options(sqlite.Options{ReadOnly: true}, o.Execution)
	conn, err := sqlite.Open(path, options)
	if err != nil {
		return false, err
	}
	stop := context.AfterFunc(ctx, conn.Interrupt)
	conflicts, err := likecheck.Conflicts(conn)
	stop()
	if model.Damaged(err) { // the leader describes it
		err = nil
	}
	if err := errors.Join(err, conn.Close()); err != nil {
		return false, fmt.Errorf("reading %s: %w", path, err)
	}
	return slices.ContainsFunc(conflicts, likecheck.Conflict.NeedsRepair), nil
}
