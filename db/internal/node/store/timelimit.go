package store

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/rsqld/rsqld/db/internal/engine"
)

var errLong = errors.New("it was open for too long")

// overtimeCheck is the interval at which a transaction that has exceeded its time is checked for waiting writers.
const overtimeCheck = 100 * time.Millisecond

// timeLimit returns sql.transaction_time.
func (st *Store) timeLimit() time.Duration {
	return cmp.Or(st.engine.TransactionTime(), st.transactionTime)
}

// checkTime ends a transaction or a long script that has held the write lock for longer than sql.transaction_time, if
// it delays others. A confined user always does, and its scripts also end after sql.reader_timeout.
// checkTime returns the time until the next check.
//
// The holder may have waited for long entries of other databases. Their time does not count, up to the limit.
func (st *Store) checkTime(h *holder) time.Duration {
	limit := st.timeLimit()
	held, waiting := st.writeLock.heldBy(h)
	excused := min(limit, st.engine.Delay().Total-time.Duration(h.delayBefore.Load()))
	switch {
	case h.tx == nil && held > st.engine.ReaderTimeout() && h.owner.IsConfined():
		h.kill(fmt.Errorf("%w, or %s", engine.ErrTrialTimeout, st.engine.LongJobsAdvice()))
	case held < limit:
		return limit - held
	case held-excused < limit:
	case waiting >= ofOperator && h.owner.IsBound():
		h.kill(fmt.Errorf("%w while a command of the operator waited: the limit is %v (sql.transaction_time)",
			errLong, limit))
	case h.tx != nil && h.isRehearsed(): // the commit only repeats work that was permitted
	case h.owner.IsConfined():
		h.kill(fmt.Errorf("%w: the limit is %v (sql.transaction_time): do it in smaller parts, or %s",
			errLong, limit, st.engine.LongJobsAdvice()))
	case waiting >= ofWriter && !h.owner.Migrates(): // a migration cannot be done in parts
		h.kill(fmt.Errorf("%w while others waited to write: the limit is %v, which "+
			"`rsqld set sql.transaction_time=10m` raises", errLong, limit))
	}
	return overtimeCheck
}
