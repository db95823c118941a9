package member

import (
	"context"
	"slices"

	"github.com/rsqld/rsqld/db/internal/node/cluster"
	"github.com/rsqld/rsqld/db/internal/node/fault"
	"github.com/rsqld/rsqld/raft"
)

// exclusively calls change while nothing else changes the configuration, or the address, the name or the learner's flag
// of a member. So what change checks of them remains true while it waits for transactions.
func (mg *Manager) exclusively(ctx context.Context, change func() *fault.Error) *fault.Error {
	if failed := mg.changing.Take(ctx); failed != nil {
		return failed
	}
	defer mg.changing.Release()
	// A cancelled change, or one of a former leader, may have left an entry whose outcome is not known yet.
	if failed := mg.cluster.CatchUpAll(ctx); failed != nil {
		return failed
	}
	return change()
}

// A view contains the state from which the leader decides on a change of its own. The decision may take seconds, and
// is mostly that nothing must change, so the leader does not keep commands waiting meanwhile.
type view struct {
	raft.Status
	members []cluster.Member
}

func (mg *Manager) look() *view { return &view{mg.replica.Status(), mg.cluster.Members()} }

// ifUnchanged executes a change that was decided from a view, unless a command or a join has been faster. The error
// then permits another attempt, which must decide again.
func (mg *Manager) ifUnchanged(ctx context.Context, v *view, change func() *fault.Error) *fault.Error {
	return mg.exclusively(ctx, func() *fault.Error {
		now := mg.look()
		if now.ConfigurationIndex != v.ConfigurationIndex || !slices.Equal(now.members, v.members) {
			return notYet("the members have changed meanwhile")
		}
		return change()
	})
}
