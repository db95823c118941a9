package store

import (
	"context"
	"time"

	"github.com/rsqld/rsqld/db/internal/node/fault"
)

// Quiesce waits until no database has an open transaction or a pending entry, and prevents new ones until release is called, so
// that a planned change of the leader rolls back no transaction. Writes wait and continue at the next leader. It waits for
// concurrent transactions at most as long as a writer waits for an idle one.
func (ss *Stores) Quiesce(ctx context.Context) (release func(), failed *fault.Error) {
	ctx, cancel := ss.cluster.Bounded(ctx)
	defer cancel()
	closer := holderFor("a change of the cluster")
	if failed := ss.commands.acquire(ctx, closer); failed != nil {
		return nil, failed
	}
	deadline, _ := ctx.Deadline()
	grace, cancel := context.WithTimeout(ctx, min(ss.transactionIdle, time.Until(deadline)/2))
	defer cancel()
	return ss.quiesce(ctx, grace, closer, (*multiLock).await)
}

// quiesce takes all begin locks and then takes all write locks. It waits for concurrent transactions until grace ends, which is
// ctx or derived from it. Those that remain open are repeated by their clients, like conflicts. If closer holds Stores.commands, that
// is released with the locks.
func (ss *Stores) quiesce(
	ctx, grace context.Context, closer *holder, await func(*multiLock, context.Context) *fault.Error,
) (release func(), failed *fault.Error) {
	beginLocks := ss.queueAt(closer, beginLockOf)
	if failed := await(beginLocks, grace); failed != nil && ctx.Err() != nil {
		beginLocks.release()
		ss.commands.release(closer)
		return nil, failed
	}
	beginLocks.join((*fairLock).enqueue)
	locks := ss.queueAt(closer, writeLockOf)
	locks.beginLocks = beginLocks
	release = func() {
		locks.release()
		ss.commands.release(closer)
	}
	if failed = await(locks, ctx); failed == nil {
		failed = ss.drain(ctx)
	}
	if failed != nil {
		release()
		return nil, failed
	}
	return release, nil
}

// drain waits until no database has a pending entry. The caller holds all write locks.
func (ss *Stores) drain(ctx context.Context) *fault.Error {
	for _, st := range ss.all() {
		if failed := st.drain(ctx); failed != nil {
			return failed
		}
	}
	return nil
}

// BetweenTransactions waits like a write until no transaction holds the write lock of default, and prevents that until leave is
// called. The caller may change the members meanwhile, whose entries only default applies. If the change can depose this leader,
// which ends the transactions of all databases, it waits for all write locks.
func (ss *Stores) BetweenTransactions(ctx context.Context, deposes bool) (leave func(), failed *fault.Error) {
	const purpose = "a change of the members"
	release := ss.first.writeLock.leave
	switch {
	case deposes:
		release, failed = ss.lock(ctx, purpose, false)
	case pressureOf(ctx) == noPressure:
		failed = ss.first.writeLock.enterPassively(ctx)
	default:
		release, failed = ss.lock(ctx, purpose, false, ss.first)
	}
	if failed != nil {
		return nil, failed
	}
	return func() {
		ss.first.aligned.Store(0)
		release()
	}, nil
}
