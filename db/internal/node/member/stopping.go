package member

import (
	"context"
	"slices"

	"github.com/rsqld/rsqld/db/internal/node/cluster"
	"github.com/rsqld/rsqld/db/internal/node/task"
	"github.com/rsqld/rsqld/raft"
)

// HandOver gives the leadership of a stopping node to a ready voter, if there is one. It ends no transaction, and gives
// up if the databases are not idle before ctx ends.
func (mg *Manager) HandOver(ctx context.Context) {
	to := mg.readyVoter(ctx, mg.ownDamage())
	if to == 0 {
		return
	}
	release, err := mg.stores.AwaitIdle(ctx)
	if err == nil {
		defer release()
		bounded, cancel := mg.cluster.Bounded(context.WithoutCancel(ctx)) // a transfer cannot be called off
		defer cancel()
		err = mg.replica.Transfer(bounded, to)
	}
	if err != nil {
		mg.log.Info("this node keeps its leadership until it closes", "err", err)
	}
}

// stopping returns those of some members that say that they are about to stop. A member that is not ready for another
// reason, such as a full disk, still counts for a change of the members, because that change may be the remedy.
func (mg *Manager) stopping(ctx context.Context, ids ...raft.ID) []raft.ID {
	ctx, cancel := context.WithTimeout(ctx, mg.cluster.AnswerTimeout(ProgressTimeout))
	defer cancel()
	return slices.Concat(task.InParallel(ids, func(id raft.ID) []raft.ID {
		isStopping := mg.cluster.IsStopping()
		if id != mg.self.Node {
			row, failed := cluster.QueryOne[cluster.ConditionRow](ctx, mg.cluster, id, "condition")
			isStopping = failed == nil && row.Condition.Stopping // lagging finds those that do not answer
		}
		if !isStopping {
			return nil
		}
		return []raft.ID{id}
	})...)
}
