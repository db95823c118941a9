package db

import (
	"context"
	"errors"
	"time"

	"github.com/rsqld/rsqld/db/internal/fault"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// waitFresh waits until this node has the data that the level requires. It waits only once for all reads of a request.
func (e *execution) waitFresh(ctx context.Context) *fault.Error {
	if e.isFresh {
		return nil
	}
	var failed *fault.Error
	switch e.level {
	case sqlpb.Level_LEVEL_LOCAL:
		failed = e.checkStaleness(ctx)
	case sqlpb.Level_LEVEL_SESSION:
		failed = e.waitApplied(ctx, raft.Index(e.request.MinIndex))
	default:
		failed = e.readIndex(ctx)
	}
	e.isFresh = failed == nil
	return failed
}

// readIndex requests a read index from the leader and waits until this node has applied it.
func (e *execution) readIndex(ctx context.Context) *fault.Error {
	bounded, cancel := e.node.cluster.Bounded(ctx)
	defer cancel()
	index, err := e.node.replica.ReadIndex(bounded)
	switch {
	case err == nil:
		return e.waitApplied(ctx, index)
	case ctx.Err() != nil:
		return fault.Ended(ctx)
	case errors.Is(err, raft.ErrBusy):
		return fault.Busy("too many reads wait for a quorum")
	}
	return e.node.cluster.NoQuorum()
}

// checkStaleness returns an error if the data of this node are older than the client's max_staleness permits.
func (e *execution) checkStaleness(ctx context.Context) *fault.Error {
	bound := time.Duration(e.request.MaxStalenessMs) * time.Millisecond
	if bound == 0 {
		return nil
	}
	if err := e.node.progress.CheckAge(ctx, bound, e.node.config.Timeout); err != nil {
		if ctx.Err() != nil {
			return fault.Ended(ctx)
		}
		return fault.Stale("%v; max_staleness is %v", err, bound)
	}
	return nil
}

// waitApplied waits until this node has applied the log up to index.
func (e *execution) waitApplied(ctx context.Context, index raft.Index) *fault.Error {
	if e.node.replica.Applied() >= index {
		return nil
	}
	if _, receiving := e.node.endpoint.ReceivingSnapshot(); receiving && e.node.progress.IsCatchingUp() {
		return e.node.progress.CatchingUp()
	}
	bounded, cancel := e.node.cluster.Bounded(ctx)
	defer cancel()
	defer e.node.replica.Expect()()
	err := e.node.replica.WaitApplied(bounded, index)
	switch {
	case err == nil:
		return nil
	case errors.Is(context.Cause(bounded), context.DeadlineExceeded):
		return fault.Stale("this node has applied up to index %d and the session has seen %d", e.node.replica.Applied(), index)
	case ctx.Err() != nil:
		return fault.Ended(ctx)
	}
	return fault.ShuttingDown() // the replica has stopped
}
