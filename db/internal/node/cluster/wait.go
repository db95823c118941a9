package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/rsqld/rsqld/db/internal/engine"
	"github.com/rsqld/rsqld/db/internal/node/fault"
	"github.com/rsqld/rsqld/db/internal/node/task"
	"github.com/rsqld/rsqld/db/internal/usage"
	"github.com/rsqld/rsqld/raft"
)

// An entry can take minutes on a node that has missed the rehearsal of a long write.
// A request that depends on it waits while this node makes progress, and only a deadline of the client's own ends it
// earlier. Other writes wait for a limited time and are not proposed meanwhile, so that their outcome is known.

// LongEntryTime is the time after which the execution of entries counts as long.
const LongEntryTime = engine.LongEntryTime

type waitKey struct{}

// WithWait returns a context for which Bounded uses d instead of the default timeout.
func WithWait(ctx context.Context, d time.Duration) context.Context {
	return context.WithValue(ctx, waitKey{}, d)
}

// WaitOf returns the duration of WithWait, or 0.
func WaitOf(ctx context.Context) time.Duration {
	d, _ := ctx.Value(waitKey{}).(time.Duration)
	return d
}

// Bounded returns a context with the default timeout if ctx has no deadline. task.Extend can postpone that timeout.
func (cl *Cluster) Bounded(ctx context.Context) (context.Context, context.CancelFunc) {
	if _, has := ctx.Deadline(); has {
		return ctx, func() {}
	}
	if d := WaitOf(ctx); d != 0 {
		return cl.WithSoftTimeout(ctx, d)
	}
	return cl.WithSoftTimeout(ctx, cl.timeout)
}

// WithSoftTimeout is task.WithSoftTimeout for a request. Its timeout does not expire while it may be waiting for another database.
func (cl *Cluster) WithSoftTimeout(ctx context.Context, d time.Duration) (context.Context, context.CancelFunc) {
	ctx, cancel := task.WithSoftTimeout(ctx, d)
	if cl.databases.HasSeveral() {
		task.Excuse(ctx, cl.isDelayed)
	}
	return ctx, cancel
}

// isDelayed reports whether this node executes a long entry or has just done so, and a request of some age has not yet waited as long
// as a bound user can make it wait: for two entries, each of which takes twice the limit of time.
func (cl *Cluster) isDelayed(age time.Duration) bool {
	limit := max(cmp.Or(cl.engine.TransactionTime(), cl.transactionTime), cl.engine.ReaderTimeout())
	work, _ := cl.databases.Applying()
	return age/4 < limit && !work.Stalled && time.Since(cl.engine.Delay().Last) < cl.AnswerTimeout(time.Second)
}

// WhileProgress is Bounded for the wait for an entry that this leader has proposed. The timeout does not end the wait while
// the node executes entries or sends a large one.
func (cl *Cluster) WhileProgress(ctx context.Context) (context.Context, context.CancelFunc) {
	return cl.boundedWhile(ctx, func() bool {
		work, applies := cl.databases.Applying()
		return applies && !work.Stalled || slices.ContainsFunc(cl.replica.Status().Configuration.Voters, cl.endpoint.Sending)
	})
}

// WhileLongEntry is Bounded for the wait until this node has applied a committed entry. The timeout does not end the wait
// while the node executes a long entry, but it does if the node merely lags.
func (cl *Cluster) WhileLongEntry(ctx context.Context) (context.Context, context.CancelFunc) {
	return cl.boundedWhile(ctx, func() bool {
		work, long := cl.LongEntry()
		return long && !work.Stalled
	})
}

func (cl *Cluster) boundedWhile(ctx context.Context, while func() bool) (context.Context, context.CancelFunc) {
	ctx, cancel := cl.Bounded(ctx)
	end := task.Extend(ctx, while)
	return ctx, func() {
		end()
		cancel()
	}
}

// LongEntry reports whether this node has executed its current entry for a long time.
func (cl *Cluster) LongEntry() (work engine.Work, long bool) {
	work, applies := cl.databases.Applying()
	return work, applies && time.Since(work.Began) >= LongEntryTime
}

// AwaitLongEntry waits until this node executes no long entry. The error after the timeout is busy.
func (cl *Cluster) AwaitLongEntry(ctx context.Context) *fault.Error {
	return cl.awaitLongEntry(ctx, cl.Bounded)
}

// OutlastLongEntry is AwaitLongEntry for a request whose answer was lost. The entry may be its own, so it waits while the
// entry makes progress.
func (cl *Cluster) OutlastLongEntry(ctx context.Context) *fault.Error {
	return cl.awaitLongEntry(ctx, cl.WhileLongEntry)
}

func (cl *Cluster) awaitLongEntry(ctx context.Context, bound func(context.Context) (context.Context, context.CancelFunc)) *fault.Error {
	if _, long := cl.LongEntry(); !long {
		return nil
	}
	defer usage.Begin(ctx, usage.Log).End()
	ctx, cancel := bound(ctx)
	defer cancel()
	for task.Sleep(ctx, RetryDelay) { // an entry that fails does not advance the applied index
		if _, long := cl.LongEntry(); !long {
			return nil
		}
	}
	return cl.waitEnded(ctx)
}

// HasAcknowledged reports whether this node is the leader and has applied all writes that were acknowledged before the call,
// although it may lack committed ones. It acknowledges its own entries after it has applied them.
func (cl *Cluster) HasAcknowledged(ctx context.Context) bool {
	leader, term, changed := cl.replica.Leader()
	if leader != cl.self.Node || cl.databases.AppliedTerm() != term {
		return false
	}
	ctx, cancel := cl.Bounded(ctx)
	defer cancel()
	_, err := cl.replica.ReadIndex(ctx)
	return err == nil && !task.IsClosed(changed)
}

// waitEnded returns the error of a request that ctx ended while it waited for this node to apply entries.
func (cl *Cluster) waitEnded(ctx context.Context) *fault.Error {
	if work, long := cl.LongEntry(); long && errors.Is(context.Cause(ctx), context.DeadlineExceeded) {
		return fault.Busy(describeWork(cl.self.Node, work))
	}
	return fault.Ended(ctx)
}

func describeWork(node raft.ID, work engine.Work) string {
	what := "executing a long write"
	if work.Checks {
		what = "checking a database for damage"
	}
	return fmt.Sprintf("node %d has been %s for %v", node, what, time.Since(work.Began).Round(100*time.Millisecond))
}
