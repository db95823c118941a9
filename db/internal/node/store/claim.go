package store

import (
	"context"
	"time"

	"github.com/rsqld/rsqld/db/internal/engine/txn"
	"github.com/rsqld/rsqld/db/sqltext"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// claimRows lets a concurrent transaction wait for those with which some texts would probably conflict, and returns the
// labels of the first ones. It does not hold the write lock while it waits.
func (t *Tx) claimRows(ctx context.Context, statements []*sqlpb.Statement) (labels []txn.Label) {
	if t.body.KeepsLock() {
		return nil
	}
	gs, deadline := &t.store.guards, guardDeadline(ctx, t.guardWait)
	for _, s := range statements[:min(len(statements), txn.MaxObserved)] {
		l := labelOf(s)
		l.HasConflicted = t.claimant.ordersIDs && gs.hasConflicted(l.Label)
		labels = append(labels, l.Label)
		if l != (label{}) && gs.request(&t.claimant, l, s.Sql) {
			t.leave()
			gs.wait(ctx, &t.claimant, deadline)
		}
	}
	return labels
}

// claimForScript lets a write outside of a transaction wait briefly for the concurrent transactions whose results it
// would change. The caller calls release.
func (st *Store) claimForScript(ctx context.Context, statements []*sqlpb.Statement) (release func()) {
	if st.beginLock.sharers() == 0 {
		return func() {}
	}
	c := &claimant{
		name:      func() string { return "" },
		idleSince: func() (time.Time, bool) { return time.Time{}, false },
	}
	deadline := guardDeadline(ctx, guardLease)
	for _, s := range statements[:min(len(statements), txn.MaxObserved)] {
		if sqltext.ParseHead(s.Sql).ChangesRows() && st.guards.requestSingle(c, labelOf(s), s.Sql) {
			st.guards.wait(ctx, c, deadline)
		}
	}
	return func() { st.guards.release(c) }
}

// guardDeadline returns the end of all waits of a request at guards. Half of its time remains for its statements.
func guardDeadline(ctx context.Context, limit time.Duration) time.Time {
	if deadline, has := ctx.Deadline(); has {
		limit = min(limit, time.Until(deadline)/2)
	}
	return time.Now().Add(limit)
}
