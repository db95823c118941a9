package cluster

import (
	"context"
	"errors"
	"time"

	"github.com/rsqld/rsqld/db/internal/node/fault"
	"github.com/rsqld/rsqld/db/internal/node/task"
	"github.com/rsqld/rsqld/db/internal/usage"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// Await waits until this node has the data that a read at a level requires. minIndex is the newest entry that the session has
// seen, and maxStalenessMs limits the age of the data unless it is 0. Above level session, the data have no age.
func (pr *Progress) Await(ctx context.Context, level sqlpb.Level, minIndex uint64, maxStalenessMs uint32) *fault.Error {
	defer usage.Begin(ctx, usage.Log).End()
	switch level {
	case sqlpb.Level_LEVEL_SESSION:
		for pr.IsReplaying() {
			if !task.Sleep(ctx, RetryDelay) {
				return fault.Ended(ctx)
			}
		}
		if failed := pr.waitForSession(ctx, raft.Index(minIndex)); failed != nil {
			return failed
		}
		fallthrough
	case sqlpb.Level_LEVEL_LOCAL:
		return pr.checkStaleness(ctx, time.Duration(maxStalenessMs)*time.Millisecond)
	}
	return pr.readIndex(ctx)
}

type lagKey struct{}

// WithLag returns a context in which a read at level session waits for this node only for d, plus some round trips.
func WithLag(ctx context.Context, d time.Duration) context.Context {
	return context.WithValue(ctx, lagKey{}, d)
}

// waitForSession is waitSeen with the limit of WithLag.
func (pr *Progress) waitForSession(ctx context.Context, index raft.Index) *fault.Error {
	if d, limited := ctx.Value(lagKey{}).(time.Duration); limited && pr.replica.Applied() < index {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, pr.cluster.AnswerTimeout(d))
		defer cancel()
	}
	return pr.waitSeen(ctx, index)
}

// AwaitNewest waits until this node has applied all entries that are committed now, also during an election.
func (pr *Progress) AwaitNewest(ctx context.Context) *fault.Error {
	return pr.cluster.AtLeader(ctx, func(raft.ID, raft.Term) *fault.Error { return pr.readIndex(ctx) })
}

// readIndex requests a read index from the leader and waits until this node has applied it.
func (pr *Progress) readIndex(ctx context.Context) *fault.Error {
	bounded, cancel := pr.cluster.Bounded(ctx)
	defer cancel()
	index, err := pr.replica.ReadIndex(bounded)
	switch {
	case err == nil:
		return pr.waitApplied(ctx, index)
	case ctx.Err() != nil:
		return fault.Ended(ctx)
	case errors.Is(err, raft.ErrBusy):
		return fault.Busy("too many reads wait for a quorum")
	}
	return pr.cluster.NoQuorum()
}

// checkStaleness returns an error if the data of this node are older than the client's max_staleness permits.
func (pr *Progress) checkStaleness(ctx context.Context, bound time.Duration) *fault.Error {
	if bound == 0 {
		return nil
	}
	if err := pr.CheckAge(ctx, bound, pr.cluster.timeout); err != nil {
		if ctx.Err() != nil {
			return fault.Ended(ctx)
		}
		return fault.Stale("%v; max_staleness is %v", err, bound)
	}
	return nil
}

// waitApplied waits until this node has applied the log up to index.
func (pr *Progress) waitApplied(ctx context.Context, index raft.Index) *fault.Error {
	if pr.replica.Applied() >= index {
		return nil
	}
	if _, receiving := pr.endpoint.ReceivingSnapshot(); receiving && pr.IsCatchingUp() {
		return pr.CatchingUp()
	}
	bound := pr.cluster.WhileLongEntry
	if _, has := ctx.Deadline(); has { // a read has no unknown outcome, so every timeout of its client applies
		bound = pr.cluster.Bounded
	}
	bounded, cancel := bound(ctx)
	defer cancel()
	defer pr.replica.Expect()()
	err := pr.cluster.waitUnlessOvertaken(bounded, index)
	switch {
	case err == nil:
		return nil
	case err == errLate, errors.Is(context.Cause(bounded), context.DeadlineExceeded):
		stale := fault.Stale("this node has applied up to index %d and the session has seen %d", pr.replica.Applied(), index)
		if work, long := pr.cluster.LongEntry(); long {
			stale.Message += "; " + describeWork(pr.self.Node, work)
		}
		return stale
	case ctx.Err() != nil:
		return fault.Ended(ctx)
	}
	return fault.ShuttingDown() // the replica has stopped
}
