package member

import (
	"context"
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

// A presence is what a member says when it is asked whether it stays. A member that is not ready for another reason,
// such as a full disk, still counts for a change of the members, because that change may be the remedy.
type presence int

const (
	staying presence = iota
	stopping
	silent
)

func (mg *Manager) presenceOf(ctx context.Context, id raft.ID) presence {
	isStopping := mg.cluster.IsStopping()
	if id != mg.self.Node {
		ctx, cancel := context.WithTimeout(ctx, mg.cluster.AnswerTimeout(ProgressTimeout))
		defer cancel()
		row, failed := cluster.QueryOne[cluster.ConditionRow](ctx, mg.cluster, id, "condition")
		if failed != nil {
			return silent
		}
		isStopping = row.Condition.Stopping
	}
	if isStopping {
		return stopping
	}
	return staying
}
