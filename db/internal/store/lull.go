package store

import (
	"context"
	"errors"
	"time"

	"github.com/rsqld/rsqld/db/internal/task"
)

// A change of the leader that nobody has requested can wait. It ends no transaction, and makes the next leader repeat
// little work.

// briefTime is the age up to which a job is expected to end soon, and the longest time for which AwaitLull delays a
// transaction that could begin.
const briefTime = time.Second

// The errors of AwaitLull.
var (
	// ErrNoLull reports that no writer has waited because of the call. It may be repeated at any time.
	ErrNoLull = errors.New("a long transaction or job is running")
	// ErrDelayed reports that transactions have waited in vain. A repetition would delay them again.
	ErrDelayed = errors.New("the open transactions did not end in time")
)

// BeginJob notes work that is bound to this leader although it does not hold the write lock, until end is called.
func (st *Store) BeginJob() (end func()) {
	begun := new(time.Now())
	st.jobs.Store(begun, nil)
	return func() { st.jobs.Delete(begun) }
}

// hasLongJob reports whether a job is older than limit.
func (st *Store) hasLongJob(limit time.Duration) (has bool) {
	for begun := range st.jobs.Range {
		has = has || time.Since(*begun.(*time.Time)) > limit
	}
	return has
}

// AwaitLull is Quiesce for a change that can wait. It takes its place in the queue of the write lock, which delays nobody:
// those behind it wait for the same transactions. But new concurrent transactions must wait until the open ones have ended,
// so it gives up if that takes long.
func (st *Store) AwaitLull(ctx context.Context) (release func(), err error) {
	brief := st.cluster.AnswerTimeout(briefTime)
	if st.hasLongJob(brief) {
		return nil, ErrNoLull
	}
	closer := &Tx{store: st, purpose: "a change of the leader", begun: time.Now(), patient: true}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	st.life.Go(func() {
		for task.Sleep(ctx, overtimeCheck) {
			if st.entrance.longestWait(closer) >= brief {
				cancel(ErrDelayed)
			}
		}
	})
	if st.entrance.acquire(ctx, closer) != nil {
		return nil, lullError(ctx)
	}
	leave, failed := st.enterAs(ctx, closer)
	if failed != nil {
		st.entrance.release(closer)
		return nil, lullError(ctx)
	}
	release = func() {
		leave()
		st.entrance.release(closer)
	}
	if st.hasLongJob(brief) { // it has begun during the wait
		release()
		return nil, ErrNoLull
	}
	return release, nil
}

// lullError returns the error for a wait of AwaitLull that ctx has ended.
func lullError(ctx context.Context) error {
	if errors.Is(context.Cause(ctx), ErrDelayed) {
		return ErrDelayed
	}
	return ErrNoLull
}
