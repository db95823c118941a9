package store

import (
	"cmp"
	"errors"
	"fmt"
	"time"
)

var (
	errLong         = errors.New("it was open for too long while others waited to write")
	errLongForBound = errors.New("it was open for too long, and its commit would delay the other databases")
)

// overtimeCheck is the interval at which a transaction that has exceeded its time is checked for waiting writers.
const overtimeCheck = 100 * time.Millisecond

// timeLimit returns sql.transaction_time.
func (st *Store) timeLimit() time.Duration {
	return cmp.Or(st.engine.TransactionTime(), st.transactionTime)
}

// checkTime ends the transaction if it has held the write lock for longer than sql.transaction_time and another writer
// waits, or its user is confined. A migration has no limit, because it cannot be done in parts. checkTime returns the time until the
// next check.
//
// The transaction may have waited for long entries of other databases. Their time does not count, up to the limit.
func (t *Tx) checkTime() time.Duration {
	limit := t.store.timeLimit()
	held, blocks := t.store.writeLock.heldBy(&t.holder)
	excused := min(limit, t.store.engine.Delay().Total-time.Duration(t.delayBefore.Load()))
	switch {
	case held < limit:
		return limit - held
	case held-excused < limit:
	case t.owner.IsConfined():
		t.Kill(fmt.Errorf("%w: the limit is %v (sql.transaction_time): do it in smaller parts, or %s", errLongForBound, limit, t.store.engine.LongJobsAdvice()))
	case blocks && !t.owner.Migrates():
		t.Kill(fmt.Errorf("%w: the limit is %v, which `rsqld set sql.transaction_time=10m` raises", errLong, limit))
	}
	return overtimeCheck
}
