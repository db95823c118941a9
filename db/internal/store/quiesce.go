package store

import (
	"context"
	"time"

	"github.com/rsqld/rsqld/db/internal/fault"
)

// Quiesce waits until no database has an open transaction or a pending entry, and prevents new ones until release is called, so
// that a planned change of the leader rolls back no transaction. Writes wait and continue at the next leader. It waits for
// concurrent transactions at most as long as a writer waits for an idle one.
func (ss *Stores) Quiesce(ctx context.Context) (release func(), failed *fault.Error) {
	patience := ss.transactionIdle
	if deadline, has := ctx.Deadline(); has {
		patience = min(patience, time.Until(deadline)/2)
	}
	patient, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	return ss.quiesce(ctx, patient, holderFor("a change of the cluster"))
}

// quiesce closes all entrances and then takes all write locks. It waits for concurrent transactions until patient ends, which is
// ctx or derived from it. Those that remain open are repeated by their clients, like conflicts.
func (ss *Stores) quiesce(ctx, patient context.Context, closer *Tx) (release func(), failed *fault.Error) {
	entrances := ss.claim(closer, entrance)
	if failed := entrances.await(patient); failed != nil && ctx.Err() != nil {
		entrances.release()
		return nil, failed
	}
	locks := ss.claim(closer, writeLock)
	release = func() {
		locks.release()
		entrances.release()
	}
	if failed = locks.await(ctx); failed == nil {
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
	only := []*Store{ss.first}
	if deposes {
		only = nil
	}
	release, failed := ss.claim(nil, writeLock, only...).acquire(ctx)
	if failed != nil {
		return nil, failed
	}
	return func() {
		ss.first.aligned.Store(0)
		release()
	}, nil
}
