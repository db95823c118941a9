package db

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/rsqld/rsqld/db/internal/fault"
	"github.com/rsqld/rsqld/db/internal/task"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/transport"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// The data of a node are as old as the latest time for which all entries committed by then are applied on the node. A
// message from the leader proves nothing about the age: a node that lags receives messages too, and after a pause a
// node processes messages that were sent before it. Therefore the node requests read indexes, periodically and when a
// client's limit requires one. Each read index proves which entries were committed at the time of the request.

const (
	// proofInterval is the interval of periodic read indexes. They permit local reads with max_staleness while there is
	// no leader.
	proofInterval = 2 * time.Second
	// maxProofs limits the number of proofs whose entries are not applied yet.
	maxProofs = 64
	// readyAge is the maximum age of the data of a node that is ready.
	readyAge = 5 * time.Second
	// readyWait limits the time in which a node determines whether it is ready.
	readyWait = time.Second
)

// freshness determines the age of a node's data.
type freshness struct {
	mu sync.Mutex
	// proofs are ordered by time and index. Only the first one may be at or below the applied index of the last call of
	// age.
	proofs []proof
	// complete is the applied index when the newest proof was added that found no older one waiting.
	complete raft.Index
}

// proof states that the log up to index contains all entries that were committed at the time at.
type proof struct {
	at    time.Time
	index raft.Index
}

// add adds a proof. It ignores the proof if there are too many, because older ones become usable sooner.
func (f *freshness) add(p proof) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if n := len(f.proofs); n == 0 || n < maxProofs && f.proofs[n-1].at.Before(p.at) && f.proofs[n-1].index <= p.index {
		f.proofs = append(f.proofs, p)
	}
}

// age returns the age of the data of a node that has applied the log up to an index. It is unknown before the first
// proof.
func (f *freshness) age(applied raft.Index, now time.Time) (age time.Duration, known bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for len(f.proofs) > 1 && f.proofs[1].index <= applied {
		f.proofs = f.proofs[1:]
	}
	if len(f.proofs) == 0 || f.proofs[0].index > applied {
		return 0, false
	}
	// The monotonic clock stops while the machine is suspended, and the wall clock may be set back.
	at := f.proofs[0].at
	return max(now.Sub(at), now.Round(0).Sub(at.Round(0))), true
}

// start records the applied index from which the node catches up with the next proof, unless it is already behind.
func (f *freshness) start(applied raft.Index) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if n := len(f.proofs); n == 0 || f.proofs[n-1].index <= applied {
		f.complete = applied
	}
}

// behindSince returns the time of the oldest proof whose entries are not applied. behind is false if there is none.
func (f *freshness) behindSince(applied raft.Index) (since time.Time, behind bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, p := range f.proofs {
		if p.index > applied {
			return p.at, true
		}
	}
	return since, false
}

// percent returns which part of the entries that the node has lacked since it fell behind is applied.
func (f *freshness) percent(applied raft.Index) int {
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(f.proofs) == 0 || applied <= f.complete {
		return 0
	}
	target := max(f.proofs[len(f.proofs)-1].index, applied)
	return int(100 * (applied - f.complete) / (target - f.complete))
}

// prove requests the commit index from the leader and adds the proof.
func (n *Node) prove(ctx context.Context) (proof, error) {
	p := proof{at: time.Now()}
	var err error
	if p.index, err = n.replica.ReadIndex(ctx); err != nil {
		return p, err
	}
	applied := n.replica.Applied()
	n.freshness.age(applied, p.at) // drops the proofs that are not needed anymore
	n.freshness.start(applied)
	n.freshness.add(p)
	return p, nil
}

// watchAge requests proofs and observes the replication periodically until the node closes.
func (n *Node) watchAge(ctx context.Context) {
	for {
		bounded, cancel := context.WithTimeout(ctx, n.answerTimeout(proofInterval))
		_, _ = n.prove(bounded) // without a leader the data become older
		cancel()
		_ = n.checkReplication() // checkReady reports it
		if !task.Sleep(ctx, transport.UntilNext(proofInterval)) {
			return
		}
	}
}

// dataAge returns the age of the data as text for status messages.
func (n *Node) dataAge() string {
	if age, known := n.freshness.age(n.replica.Applied(), time.Now()); known {
		return age.Round(time.Millisecond).String()
	}
	return "unknown"
}

// checkAge returns an error if this node's data are older than bound. If the age is unknown or too high, it first
// requests the commit index from the leader and waits until the node has applied it, at most for the smaller of bound
// and wait.
func (n *Node) checkAge(ctx context.Context, bound, wait time.Duration) error {
	if n.replica.Status().Diverged {
		return errors.New("this node has committed entries that are not in the leader's log, and waits for a snapshot")
	}
	age, known := n.freshness.age(n.replica.Applied(), time.Now())
	if known && age <= bound {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, min(bound, wait))
	defer cancel()
	defer n.replica.Expect()()
	p, err := n.prove(ctx)
	if err == nil {
		if err = n.replica.WaitApplied(ctx, p.index); err == nil {
			return nil
		}
		err = fmt.Errorf("it is %s: it has applied the log up to index %d, but index %d is committed", n.catchUpText(), n.replica.Applied(), p.index)
	} else {
		err = errors.New("no leader confirms the committed index")
	}
	if !known {
		return fmt.Errorf("the age of this node's data is unknown: %w", err)
	}
	return fmt.Errorf("this node's data are %v old: %w", age.Round(time.Millisecond), err)
}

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
	bounded, cancel := e.node.bounded(ctx)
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
	return e.node.noQuorum()
}

// checkStaleness returns an error if the data of this node are older than the client's max_staleness permits.
func (e *execution) checkStaleness(ctx context.Context) *fault.Error {
	bound := time.Duration(e.request.MaxStalenessMs) * time.Millisecond
	if bound == 0 {
		return nil
	}
	if err := e.node.checkAge(ctx, bound, e.node.config.Timeout); err != nil {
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
	if _, receiving := e.node.endpoint.ReceivingSnapshot(); receiving && e.node.isCatchingUp() {
		return e.node.catchingUp()
	}
	bounded, cancel := e.node.bounded(ctx)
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
