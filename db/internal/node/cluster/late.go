package cluster

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/rsqld/rsqld/db/internal/node/task"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/transport"
)

// A late node offers its leadership at once, which costs nothing if no voter takes it. But it sends clients away only
// if another voter has got further: all may have the same damage, and a client would then be refused everywhere.
// Learners do not count, because not every client can move to one.

// lateTime is the time after which a node counts as late.
const lateTime = time.Second

// IsLate reports whether this node still executes a long write that the others have committed, or searches a large
// file for damage. It should not lead, unless it is the only voter.
func (cl *Cluster) IsLate() bool {
	work, long := cl.LongEntry()
	isLate := long && work.Checks || work.Late && time.Since(work.Began) >= lateTime
	return isLate && len(cl.otherVoters()) > 0
}

func (cl *Cluster) otherVoters() []raft.ID {
	voters := slices.Clone(cl.replica.Status().Configuration.Voters)
	return slices.DeleteFunc(voters, func(id raft.ID) bool { return id == cl.self.Node })
}

// comparison tells whether another voter has finished the work that makes this node late.
type comparison struct {
	// began identifies the work. Its entries end at the index through, or before it.
	began       time.Time
	through     raft.Index
	isOvertaken bool
}

// WatchLateness compares this node with the other voters whenever it is late, until ctx ends.
func (cl *Cluster) WatchLateness(ctx context.Context) {
	for task.Sleep(ctx, transport.UntilNext(lateTime)) {
		cl.compareProgress(ctx)
	}
}

// compareProgress asks the other voters how far they are, if this node is late or about to be.
func (cl *Cluster) compareProgress(ctx context.Context) {
	work, long := cl.LongEntry()
	if !long || !work.Checks && !work.Late {
		return
	}
	now := comparison{began: work.Began, through: cl.replica.Status().Commit}
	if last := cl.compared.Load(); last != nil && last.began.Equal(work.Began) {
		now.through = last.through // under steady writes, no voter may ever have applied the newest entry
	}
	ctx, cancel := context.WithTimeout(ctx, cl.AnswerTimeout(QueryTimeout))
	defer cancel()
	now.isOvertaken = slices.Contains(task.InParallel(cl.otherVoters(), func(id raft.ID) bool {
		state := cl.QueryState(ctx, id)
		return state != nil && raft.Index(state.Applied) >= now.through
	}), true)
	cl.compared.Store(&now)
}

// isOvertaken reports whether this node is late, and another voter can serve its clients.
func (cl *Cluster) isOvertaken() bool {
	work, _ := cl.LongEntry()
	last := cl.compared.Load()
	return last != nil && last.isOvertaken && last.began.Equal(work.Began) && cl.IsLate()
}

var errLate = errors.New("this node is late")

// waitUnlessOvertaken is Replica.WaitApplied, but returns errLate as soon as isOvertaken is true.
func (cl *Cluster) waitUnlessOvertaken(ctx context.Context, index raft.Index) error {
	for !cl.isOvertaken() {
		part, cancel := context.WithTimeout(ctx, LongEntryTime)
		err := cl.replica.WaitApplied(part, index)
		isOver := err == nil || part.Err() == nil || ctx.Err() != nil
		cancel()
		if isOver {
			return err
		}
	}
	return errLate
}
