package admin

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/rsqld/rsqld/db/archive"
	"github.com/rsqld/rsqld/db/control"
	"github.com/rsqld/rsqld/db/internal/node/cluster"
	"github.com/rsqld/rsqld/db/internal/node/fault"
	"github.com/rsqld/rsqld/db/internal/rows"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

func (ad *Admin) archiveUploader() (*archive.Uploader, *fault.Error) {
	if u := ad.uploader(); u != nil {
		return u, nil
	}
	return nil, fault.Protocol("the leader, %s, has no archive: start all nodes with --archive",
		ad.cluster.NameAndID(ad.self.Node))
}

// archive implements the verb that adds a snapshot to the archive.
func (c *caller) archive(ctx context.Context, _ raft.Term, _ []string) (*rows.Table, *fault.Error) {
	u, failed := c.admin.archiveUploader()
	if failed != nil {
		return nil, failed
	}
	defer c.session.Enter(func() *sqlpb.Progress { return &sqlpb.Progress{Stage: "archiving a snapshot"} })()
	// A stopping leader has waited for the snapshot before it hands over, and must not wait for this request again.
	work, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	_, _, changed := c.admin.replica.Leader()
	go func() {
		select {
		case <-work.Done():
		case <-changed:
			if c.admin.cluster.IsStopping() {
				cancel(fault.ErrClosing)
			}
		}
	}()
	switch epoch, index, err := u.Snapshot(work); {
	case err == nil:
		return rows.Encode(control.ArchivedSnapshot{Epoch: epoch, Index: uint64(index)}), nil
	case ctx.Err() != nil:
		return nil, fault.Ended(ctx)
	default:
		err = cmp.Or(context.Cause(work), err)
		return nil, &fault.Error{Class: sqlpb.Class_CLASS_BUSY, Message: "no snapshot was archived: " + err.Error()}
	}
}

// Archiver is the answer to the verb archiver.
type Archiver struct {
	// Writer is archive.Status.Writer.
	Writer string `column:"writer"`
}

// archiver implements the verb by which a member checks that it has the archive of the leader.
func (c *caller) archiver(context.Context, raft.Term, []string) (*rows.Table, *fault.Error) {
	u, failed := c.admin.archiveUploader()
	if failed != nil {
		return nil, failed
	}
	return rows.Encode(Archiver{u.Status().Writer}), nil
}

// Retention is the answer to the verb retention.
type Retention struct {
	// Keep is the member's --archive-keep, or 0 if it has no archive.
	Keep time.Duration `column:"keep"`
}

// retention implements the verb by which the leader learns what a member would keep.
func (c *caller) retention(context.Context, raft.Term, []string) (*rows.Table, *fault.Error) {
	return rows.Encode(Retention{c.admin.archiveKeep}), nil
}

// checkArchiveOf returns an error if a learner that is to get a vote says that it lacks the archive of this leader. The
// promotion itself refuses one that does not answer, and names that cause.
func (ad *Admin) checkArchiveOf(ctx context.Context, id raft.ID) *fault.Error {
	if ad.archiveKeep == 0 || !ad.replica.Status().Configuration.Learner(id) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, ad.cluster.AnswerTimeout(cluster.QueryTimeout))
	defer cancel()
	answer, silent := cluster.QueryOne[Retention](ctx, ad.cluster, id, "retention")
	if silent == nil && answer.Keep == 0 {
		return fault.Protocol("%s has no archive, and nothing would be archived while it leads: "+
			"restart it with the --archive of the voters", ad.cluster.NameAndID(id))
	}
	return nil
}

const healingFormat = "database=%d first=%d last=%d time=%d"

// FormatHealing returns the argument of the verb healed.
func FormatHealing(g archive.Healing) string {
	return fmt.Sprintf(healingFormat, g.Database, g.First, g.Last, g.Time.UnixNano())
}

// healed implements the verb by which a member has a healing of its own recorded in the archive.
func (c *caller) healed(ctx context.Context, _ raft.Term, args []string) (*rows.Table, *fault.Error) {
	g, nanoseconds := archive.Healing{Node: c.session.Account.Member}, int64(0)
	if _, err := fmt.Sscanf(args[0], healingFormat, &g.Database, &g.First, &g.Last, &nanoseconds); err != nil {
		return nil, fault.Protocol("%.64q is not a healing: %v", args[0], err)
	}
	g.Time = time.Unix(0, nanoseconds)
	u, failed := c.admin.archiveUploader()
	if failed != nil {
		return nil, failed
	}
	if err := u.Record(ctx, g); err != nil {
		return nil, fault.Busy(err.Error())
	}
	return new(rows.Table), nil
}
