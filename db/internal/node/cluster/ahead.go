package cluster

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/rsqld/rsqld/db/internal/node/fault"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// usualLag is how long a follower waits for an entry before it asks the leader whether that exists.
const usualLag = 100 * time.Millisecond

// RefuseAhead returns an error if a client has seen an entry that the cluster does not have. Without a quorum that is
// not known, and it returns nil.
func (pr *Progress) RefuseAhead(ctx context.Context, seen raft.Index) *fault.Error {
	if refused := pr.refuseAbandoned(seen); refused != nil || pr.hasReached(seen) {
		return refused
	}
	ctx, cancel := pr.cluster.Bounded(ctx)
	defer cancel()
	end, err := pr.replica.ReadIndex(ctx)
	if err != nil || seen <= end {
		return nil
	}
	return &fault.Error{Class: sqlpb.Class_CLASS_GONE, Index: end, Message: fmt.Sprintf(
		"this client has seen log index %d, but the log of the cluster ends at %d: the cluster has returned to an "+
			"older state, as after a restore of its disks, or the index is from another cluster; writes that the "+
			"client has seen may be lost: restart it", seen, end)}
}

// hasReached reports whether the log or the state of this node reaches an index.
func (pr *Progress) hasReached(index raft.Index) bool {
	return index <= pr.replica.Applied() || index <= pr.replica.Last().Index
}

// IsAbandoned reports whether the entry at an index was lost in the last recovery or restore of the cluster.
func (pr *Progress) IsAbandoned(index raft.Index) bool {
	return pr.self.Gap.Kept.Index < index && index < pr.self.Gap.End
}

// refuseAbandoned returns an error if a client has seen an abandoned entry. The error contains the first index after the
// recovery. A client continues with that one, so it gets the error only once.
func (pr *Progress) refuseAbandoned(seen raft.Index) *fault.Error {
	if !pr.IsAbandoned(seen) {
		return nil
	}
	gap := pr.self.Gap
	return &fault.Error{Class: sqlpb.Class_CLASS_GONE, Index: gap.End, Message: fmt.Sprintf(
		"this client has seen log index %d, but a recovery has returned the cluster to an older state, that of index %d; "+
			"writes that the client has seen may be lost: restart it", seen, gap.Kept.Index)}
}

// waitSeen is waitApplied for an index that a client has named. The wait ends when RefuseAhead refuses it.
func (pr *Progress) waitSeen(ctx context.Context, seen raft.Index) *fault.Error {
	if refused := pr.refuseAbandoned(seen); refused != nil {
		return refused
	}
	if pr.hasReached(seen) {
		return pr.waitApplied(ctx, seen)
	}
	delay := usualLag
	if leader, _, _ := pr.replica.Leader(); leader == pr.self.Node {
		delay = 0
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer time.AfterFunc(delay, func() {
		for ctx.Err() == nil {
			_, _, changed := pr.replica.Leader()
			if refused := pr.RefuseAhead(ctx, seen); refused != nil {
				cancel(refused)
			}
			select {
			case <-changed: // there may have been no leader to ask
			case <-ctx.Done():
			}
		}
	}).Stop()
	failed := pr.waitApplied(ctx, seen)
	if refused, is := errors.AsType[*fault.Error](context.Cause(ctx)); is && refused.Class == sqlpb.Class_CLASS_GONE {
		return refused
	}
	return failed
}
