package cluster

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/rsqld/rsqld/db/internal/node/fault"
	"github.com/rsqld/rsqld/db/internal/node/task"
	"github.com/rsqld/rsqld/db/internal/usage"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/raft/replica"
)

// DefaultNoLeaderWait is the default of the option NoLeaderWait if the voters are near each other.
const DefaultNoLeaderWait = 500 * time.Millisecond

// RetryDelay is the delay before a held request is sent again to a leader that refused it or could not be reached.
const RetryDelay = 10 * time.Millisecond

// AtLeader calls attempt with the current leader, and repeats it while it reports that nothing was executed because there
// is no leader. An election is therefore invisible to the client. AtLeader fails NoLeaderWait after the last contact
// with a quorum, or after the first failure of a leader that does not answer, and in any case after Config.Timeout. It
// also repeats a write with an unknown outcome if that is safe (Error.repeatable). The outcome then remains unknown until
// another attempt returns it.
func (cl *Cluster) AtLeader(ctx context.Context, attempt func(leader raft.ID, term raft.Term) *fault.Error) *fault.Error {
	begun := time.Now()
	since, tried := begun, raft.Term(0)
	var unknown *fault.Error
	for {
		if failed := cl.AwaitContact(ctx); failed != nil {
			return failed.Final(unknown)
		}
		leader, term, changed := cl.replica.Leader()
		var failed *fault.Error
		left := cl.NoLeaderWait()
		if leader == 0 {
			failed = cl.NoQuorum()
			left -= cl.sinceQuorum()
		} else {
			if term != tried {
				since, tried = time.Now(), term
			}
			attempted := time.Now()
			failed = attempt(leader, term)
			switch {
			case failed == nil:
				return nil
			case failed.Repeatable:
				unknown = failed
			case !failed.NotExecuted():
				return failed.Final(unknown)
			}
			left = min(left-time.Since(since), RetryDelay)
			if task.IsClosed(changed) {
				left = RetryDelay                        // the leader has changed: try the new one
				begun = begun.Add(time.Since(attempted)) // also after a long write
			}
		}
		if left <= 0 || time.Since(begun) > cl.timeout {
			return failed.Final(unknown)
		}
		waiting := usage.Begin(ctx, usage.Election)
		_, err := task.Pause(ctx, left, changed)
		waiting.End()
		if err != nil {
			return err.Final(unknown)
		}
	}
}

// AwaitContact waits while this node leads although no quorum has answered for an election timeout. Soon it either
// gets answers or steps down. A write that has waited can then be refused, while the outcome of one that was proposed
// would be unknown.
func (cl *Cluster) AwaitContact(ctx context.Context) *fault.Error {
	for {
		leader, _, changed := cl.replica.Leader()
		if leader != cl.self.Node || cl.sinceQuorum() < cl.replica.ElectionTimeout() {
			return nil
		}
		waiting := usage.Begin(ctx, usage.Election)
		_, failed := task.Pause(ctx, RetryDelay, changed)
		waiting.End()
		if failed != nil {
			return failed
		}
	}
}

// NoLeaderWait returns Config.NoLeaderWait. The default is proportional to the election timeout, so that it exceeds the
// duration of an election.
func (cl *Cluster) NoLeaderWait() time.Duration {
	if cl.noLeaderWait != 0 {
		return cl.noLeaderWait
	}
	return max(DefaultNoLeaderWait, DefaultNoLeaderWait*cl.replica.ElectionTimeout()/replica.DefaultElectionTimeout)
}

// sinceQuorum returns the time since the last contact with a quorum. On the leader, this is a contact with enough
// voters, and on other nodes a contact with the leader.
func (cl *Cluster) sinceQuorum() time.Duration {
	return time.Duration(cl.replica.Status().ContactTicks) * replica.Tick
}

// CatchUpAll waits until this leader has applied its whole log, including entries that are not committed yet. They may
// contain a write that was sent before and whose answer was lost.
func (cl *Cluster) CatchUpAll(ctx context.Context) *fault.Error {
	defer usage.Begin(ctx, usage.Log).End()
	if failed := cl.CatchUp(ctx); failed != nil {
		return failed
	}
	ctx, cancel := cl.Bounded(ctx)
	defer cancel()
	switch err := cl.replica.WaitApplied(ctx, cl.replica.Last().Index); {
	case err == nil:
		return nil
	case ctx.Err() != nil:
		return cl.waitEnded(ctx)
	}
	return fault.ShuttingDown()
}

// CatchUp waits until this leader has applied all entries that were committed when it was called, so that it uses the
// current members and tokens.
func (cl *Cluster) CatchUp(ctx context.Context) *fault.Error {
	defer usage.Begin(ctx, usage.Log).End()
	ctx, cancel := cl.Bounded(ctx)
	defer cancel()
	index, err := cl.replica.ReadIndex(ctx)
	if err == nil {
		err = cl.replica.WaitApplied(ctx, index)
	}
	switch {
	case err == nil:
		return nil
	case ctx.Err() != nil:
		return cl.waitEnded(ctx)
	}
	return cl.NoQuorum()
}

// WhileLeads returns a context that ends when leader is no longer the leader. No request is sent before the node has
// answered the Hello, so the wait for that answer can be cancelled without an unknown outcome.
func (cl *Cluster) WhileLeads(parent context.Context, leader raft.ID) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(parent)
	now, _, changed := cl.replica.Leader()
	if now != leader {
		cancel()
		return ctx, cancel
	}
	cl.life.Go(func() {
		select {
		case <-changed:
			cancel()
		case <-ctx.Done():
		}
	})
	return ctx, cancel
}

// deposedGrace is the minimum time that a replaced leader has to answer the requests on its relays. If it is alive, it
// learns the outcome of its entries from the new leader within about two round trips. If it has failed, this time is part
// of the duration of a failover.
const deposedGrace = 50 * time.Millisecond

// WatchLeader calls elected when there is a new leader, and settled when the old one has had time to answer. After NoLeaderWait without a
// leader, it cancels pending proposals, so that the clients of a minority learn soon that the outcome of their writes
// is unknown. It also cancels them if this node cannot apply entries any more, so that the new leader answers.
func (cl *Cluster) WatchLeader(ctx context.Context, elected func(), settled func(leader raft.ID)) {
	var former raft.ID
	for {
		leader, _, changed := cl.replica.Leader()
		wait := max(deposedGrace, 2*cl.endpoint.RoundTrip(former))
		if leader != 0 {
			elected()
			if former != leader {
				cl.measured.LeaderChanges.Add(1)
			}
			former = leader
			cl.lastLeader.Store(uint64(leader))
		} else {
			wait = max(0, cl.NoLeaderWait()-cl.sinceQuorum())
		}
		woken, failed := task.Pause(ctx, wait, changed)
		if failed != nil {
			return
		}
		if woken {
			continue // a new leader or a new term restarts the wait
		}
		if why := cl.cancelReason(leader); why != nil {
			cl.replica.CancelPending(why)
		}
		settled(leader)
		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
}

// The reasons for canceling proposals.
var (
	ErrNoQuorum = errors.New("this node lost the quorum")
	errDiskFull = errors.New("disk full: no node can lead until there is space")
)

// cancelReason returns the reason why this node cannot answer its pending proposals, or nil.
func (cl *Cluster) cancelReason(leader raft.ID) error {
	switch {
	case leader != 0 && leader != cl.self.Node && cl.replica.ApplyErr() != nil: // the new leader knows the results
		// The cause may concern another database than that of the client.
		return fmt.Errorf("%w, and this node cannot apply entries", raft.ErrNotLeader)
	case leader != 0:
		return nil
	case cl.disk.Starved():
		return errDiskFull
	}
	return ErrNoQuorum
}
