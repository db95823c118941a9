package store

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/rsqld/rsqld/db/internal/node/task"
)

// The transfer to a preferred leader is not urgent. It waits until the databases are idle: no transaction is open and no long job
// runs. Then no transaction is rolled back, and the next leader has little work to repeat.

// briefTime is the age above which a job counts as long, and the longest time for which AwaitIdle delays a writer.
const briefTime = time.Second

// The errors of AwaitIdle.
var (
	// ErrNotIdle reports that the databases were not idle. The call has delayed nobody, so it may be repeated at any time.
	ErrNotIdle = errors.New("a long transaction or job is running")
	// ErrDelayed reports that the call gave up because it delayed writers. A repetition would delay them again.
	ErrDelayed = errors.New("the open transactions did not end in time")
)

// BeginJob registers work that runs without the write lock, and that another leader would have to repeat. The caller calls end when
// the work is done.
func (sh *shared) BeginJob() (end func()) {
	begun := new(time.Now())
	sh.jobs.Store(begun, nil)
	return func() { sh.jobs.Delete(begun) }
}

// hasLongJob reports whether a job is older than limit.
func (sh *shared) hasLongJob(limit time.Duration) (has bool) {
	for begun := range sh.jobs.Range {
		has = has || time.Since(*begun.(*time.Time)) > limit
	}
	return has
}

// momentTime is the time within which most transactions release the write lock.
const momentTime = 100 * time.Millisecond

// HasLongHolder reports whether the holder of the write lock has had it for more than momentTime.
func (st *Store) HasLongHolder() bool {
	h := st.writeLock.currentHolder()
	held, _ := st.writeLock.heldBy(h)
	return h != nil && held > st.cluster.AnswerTimeout(momentTime)
}

// TryIdle is AwaitIdle for a caller that tries often. It delays writers at most for momentTime, and not at all while a
// long transaction is open.
func (ss *Stores) TryIdle(ctx context.Context) (release func(), err error) {
	moment := ss.cluster.AnswerTimeout(momentTime)
	if ss.hasLongJob(moment) || slices.ContainsFunc(ss.all(), (*Store).HasLongHolder) {
		return nil, ErrNotIdle
	}
	ctx, cancel := context.WithTimeout(ctx, moment)
	defer cancel()
	return ss.AwaitIdle(ctx)
}

// AwaitIdle is Quiesce for a change that is not urgent. It ends no transaction, and gives up when it has delayed a writer for
// briefTime.
func (ss *Stores) AwaitIdle(ctx context.Context) (release func(), err error) {
	brief := ss.cluster.AnswerTimeout(briefTime)
	if ss.hasLongJob(brief) {
		return nil, ErrNotIdle
	}
	closer := holderFor("a change of the leader")
	closer.passive = true
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	ss.life.Go(func() {
		for task.Sleep(ctx, overtimeCheck) {
			if ss.longestDelay(closer) >= brief {
				cancel(ErrDelayed)
			}
		}
	})
	release, failed := ss.quiesce(ctx, ctx, closer, (*multiLock).awaitHolding)
	switch {
	case failed != nil && errors.Is(context.Cause(ctx), ErrDelayed):
		return nil, ErrDelayed
	case failed != nil:
		return nil, ErrNotIdle
	case ss.hasLongJob(brief): // it has begun during the wait
		release()
		return nil, ErrNotIdle
	}
	return release, nil
}

// longestDelay returns the longest time that a writer has waited only because of closer. At a begin lock that is all of its wait. At
// a write lock it is the time since closer has held the lock: before that, the writer would have waited for the holder anyway.
func (ss *Stores) longestDelay(closer *holder) (delay time.Duration) {
	for _, st := range ss.all() {
		held, _ := st.writeLock.heldBy(closer)
		delay = max(delay, st.beginLock.longestWait(closer), min(held, st.writeLock.longestWait(closer)))
	}
	return delay
}
