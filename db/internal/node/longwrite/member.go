package longwrite

import (
	"context"
	"errors"
	"strconv"
	"time"

	"github.com/rsqld/rsqld/db/internal/command"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/rehearsal"
	"github.com/rsqld/rsqld/db/internal/node/cluster"
	"github.com/rsqld/rsqld/db/internal/node/disk"
	"github.com/rsqld/rsqld/db/internal/node/fault"
	"github.com/rsqld/rsqld/db/internal/node/task"
	"github.com/rsqld/rsqld/db/internal/share"
)

// orphanTime is the time without a leader after which a member discards a rehearsal that has not finished.
const orphanTime = 30 * time.Second

// Join rehearses a write of the leader, and waits for the outcome. The rehearsal outlives ctx. After an error the leader
// may ask again.
func (co *Coordinator) Join(ctx context.Context, id string) (Report, *fault.Error) {
	whole, failed := co.fetch(ctx, id)
	if failed != nil {
		return Report{}, failed
	}
	r, err := co.start(ctx, id, whole)
	if err != nil {
		return reportOf(rehearsal.Outcome{Err: err}), nil
	}
	select {
	case <-r.Finished():
	case <-ctx.Done():
		return Report{}, fault.Ended(ctx)
	}
	outcome := r.Outcome()
	if outcome.Err != nil {
		co.config.Log.Info("a long write has ended early on this node", "node", co.config.Self, "err", outcome.Err)
	}
	return reportOf(outcome), nil
}

// fetch returns all parts of a write as one.
func (co *Coordinator) fetch(ctx context.Context, id string) (Part, *fault.Error) {
	leader, _, _ := co.config.Replica.Leader()
	var content []byte
	for {
		p, failed := cluster.QueryOne[Part](ctx, co.config.Cluster, leader, "rehearsal", id, strconv.Itoa(len(content)))
		content = append(content, p.Content...)
		if failed != nil || len(content) >= min(p.Size, command.MaxBytes) || len(p.Content) == 0 {
			p.Content = content
			return p, failed
		}
	}
}

// start returns the rehearsal of a write, which it starts if necessary.
func (co *Coordinator) start(ctx context.Context, id string, whole Part) (*rehearsal.Rehearsal, error) {
	c, err := command.Decode(whole.Content)
	if err != nil {
		return nil, err
	} else if c.Rehearsed == nil {
		return nil, errors.New("the command is not a long write")
	}
	replica := co.config.Replica
	defer replica.Expect()()
	if err := replica.ApplyErr(); err != nil {
		return nil, err
	}
	if err := replica.WaitApplied(ctx, whole.After); err != nil {
		return nil, err
	}
	e, err := co.config.Databases.Load(model.DatabaseID(c.Database))
	if err != nil {
		return nil, err
	}
	if r := e.Rehearsals().Current(); r.Is(c) {
		return r, nil
	}
	options := rehearsal.Options{
		User: share.NewUser(whole.User, ""), UsesReserve: disk.UsesReserve(c), IsFollower: true,
	}
	r, err := e.Rehearsals().Start(c, options)
	if err == nil {
		co.follow(id, r)
	}
	return r, err
}

// follow discards a rehearsal when no entry can adopt it anymore, or when the node closes. It does not wait.
func (co *Coordinator) follow(id string, r *rehearsal.Rehearsal) {
	life := co.config.Life
	ctx, cancel := context.WithCancel(life.Context())
	life.Go(func() {
		defer cancel()
		select {
		case <-r.Ended():
		case <-ctx.Done():
		}
	})
	life.Go(func() {
		defer r.Discard()
		for alone := time.Duration(0); !co.outlast(ctx, id) && task.Sleep(ctx, retryTime); alone += retryTime {
			if leader, _, _ := co.config.Replica.Leader(); leader != 0 {
				alone = 0
			} else if alone >= orphanTime && !task.IsClosed(r.Finished()) {
				return
			}
		}
	})
}

// outlast waits until a write has ended at the leader, and this node has applied all that was committed by then. It
// returns false if it has not learned that.
func (co *Coordinator) outlast(ctx context.Context, id string) bool {
	cl := co.config.Cluster
	leader, _, _ := co.config.Replica.Leader()
	if leader == 0 {
		return false
	}
	ctx, cancel := cl.WhileLeads(ctx, leader)
	defer cancel()
	if leader == co.config.Self {
		return co.AwaitEnd(ctx, id, leader) == nil && cl.CatchUp(ctx) == nil
	}
	return cl.Tell(ctx, leader, "rehearsal_end", id) == nil && cl.CatchUp(ctx) == nil
}
