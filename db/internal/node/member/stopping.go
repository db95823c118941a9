package member

import (
	"context"
	"slices"
	"time"

	"github.com/rsqld/rsqld/db/internal/node/cluster"
	"github.com/rsqld/rsqld/db/internal/node/task"
	"github.com/rsqld/rsqld/raft"
)

// handOverPause is the time between two attempts of HandOver. It lets the writers run that an attempt has delayed.
const handOverPause = 400 * time.Millisecond

// HandOver gives the leadership of a stopping node to a ready voter. It ends no transaction, so it tries until the
// databases are idle, no voter is ready or ctx ends.
func (mg *Manager) HandOver(ctx context.Context) {
	for {
		// Each attempt chooses again, but before it takes the locks: a silent voter delays the choice.
		to := mg.readyVoter(ctx, mg.ownDamage())
		if to == 0 {
			return
		}
		err := mg.transferIfIdle(ctx, to)
		if err == nil {
			return
		}
		if !task.Sleep(ctx, mg.cluster.AnswerTimeout(handOverPause)) {
			mg.log.Info("this node keeps its leadership until it closes", "err", err)
			return
		}
	}
}

func (mg *Manager) transferIfIdle(ctx context.Context, to raft.ID) error {
	release, err := mg.stores.TryIdle(ctx)
	if err != nil {
		return err
	}
	defer release()
	ctx, cancel := mg.cluster.Bounded(context.WithoutCancel(ctx)) // a transfer cannot be called off
	defer cancel()
	return mg.replica.Transfer(ctx, to)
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
