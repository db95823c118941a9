package db

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"time"

	"github.com/rsqld/rsqld/db/command/commandpb"
	"github.com/rsqld/rsqld/db/engine"
	"github.com/rsqld/rsqld/db/internal/fault"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// An interactive transaction runs on the leader while it holds the gate, and is proposed as one entry when it commits.
// It is bound to the term in which it began: if the leadership ends, the transaction ends too and has no effect,
// because the log does not contain any part of it.

var errDeposed = errors.New("this node is no longer the leader")

// begin begins a read-write transaction on this node, which is the leader of term. It waits until it holds the gate and
// all entries of the log are applied.
func (n *Node) begin(ctx context.Context, term raft.Term, s *session, values engine.SessionValues) (*writeTx, *fault.Error) {
	ctx, cancel := n.cluster.Bounded(ctx)
	defer cancel()
	t := &writeTx{node: n, session: s, values: values, term: term, begun: time.Now()}
	failed := n.gate.acquire(ctx, t)
	n.measured.Waits.Since(t.begun)
	if failed != nil {
		return nil, failed
	}
	if failed := n.enterTransaction(ctx, t); failed != nil {
		n.gate.release(t)
		return nil, failed
	}
	n.life.Go(t.watch)
	return t, nil
}

// enterTransaction begins t in the database. The caller holds the gate exclusively.
func (n *Node) enterTransaction(ctx context.Context, t *writeTx) *fault.Error {
	// The log may contain writes of a former leader, and writes whose clients have stopped waiting.
	if failed := n.cluster.CatchUpAll(ctx); failed != nil {
		return failed
	}
	if leader, now, _ := n.replica.Leader(); leader != n.self.Node || now != t.term {
		return n.cluster.NotLeader()
	}
	first, failed := n.stepOptions()
	if failed != nil {
		return failed
	}
	if failed := n.refuseExpired(t.session.id); failed != nil {
		return failed
	}
	body, err := n.engine.Begin(t.values, first)
	if err != nil {
		return n.beginError(err)
	}
	t.index = n.replica.Applied()
	t.mu.Lock()
	t.body, t.quiet = body, time.Now()
	t.mu.Unlock()
	return nil
}

// refuseExpired returns an error for a session that cannot commit a transaction.
func (n *Node) refuseExpired(session [16]byte) *fault.Error {
	if n.engine.IsNew(session) {
		return nil
	}
	refused, err := n.engine.Recall(session, math.MaxInt64, 0)
	switch {
	case err != nil:
		return n.beginError(err)
	case refused != nil:
		return fault.FromEngine(refused.Err)
	}
	return nil
}

// beginError returns the error for a database that cannot begin a transaction.
func (n *Node) beginError(err error) *fault.Error {
	if errors.Is(err, engine.ErrClosed) || errors.Is(err, engine.ErrQuarantined) {
		return fault.FromEngine(err)
	}
	if n.volume.LacksSpace(err) {
		return n.disk.FullError(err.Error())
	}
	return fault.NoLeader(fmt.Sprintf("node %d accepts no writes: %v", n.self.Node, err))
}

// stepOptions returns the time and the random seed for a statement of a transaction.
func (n *Node) stepOptions() (engine.StepOptions, *fault.Error) {
	unixNano, failed := n.clock.Stamp()
	return engine.StepOptions{UnixNano: unixNano, Seed: rand.Uint64()}, failed
}

// watch ends the transaction if its leader is replaced, the node closes, or it exceeds its maximum duration. It
// releases the gate when the transaction has ended, unless commit does.
func (t *writeTx) watch() {
	n := t.node
	long := time.NewTimer(n.config.TransactionTime)
	defer long.Stop()
	for {
		leader, term, changed := n.replica.Leader()
		if leader != n.self.Node || term != t.term {
			t.kill(errDeposed)
			changed = nil
		}
		select {
		case <-t.body.Done():
			t.mu.Lock()
			committing := t.committing
			t.mu.Unlock()
			if !committing {
				n.gate.release(t)
			}
			return
		case <-changed:
		case <-long.C:
			t.kill(fmt.Errorf("%w: the limit is %v", errLong, n.config.TransactionTime))
		case <-n.life.Context().Done():
			t.kill(fault.ErrClosing)
		}
	}
}

// commit proposes the changes of the transaction as the session's write with the number seq. It returns the entry's
// index after this node has applied it. The transaction has ended, unless a deferred foreign key is violated.
func (t *writeTx) commit(ctx context.Context, seq uint64) (raft.Index, *fault.Error) {
	n := t.node
	ctx, cancel := n.cluster.Bounded(ctx)
	defer cancel()
	t.setCommitting(true)
	defer func() {
		t.setCommitting(false)
		if t.body.Err() != nil {
			n.gate.release(t)
		}
	}()
	steps, err := t.body.Finish(ctx)
	switch {
	case err != nil && t.body.Err() == nil:
		return 0, fault.FromEngine(err)
	case errors.Is(err, engine.ErrTransactionOver):
		return 0, afterRollbackError(err).WholeTransaction()
	case err != nil:
		return 0, rolledBackError(err).WholeTransaction()
	case steps == nil:
		// A transaction without writes is valid if this node is still the leader, because no other leader can have
		// changed what it has read.
		if failed := n.cluster.CatchUp(ctx); failed != nil {
			return 0, failed.WholeTransaction()
		}
		return t.index, nil
	}
	result, failed := n.submit(ctx, t.term, &commandpb.Command{
		Session: t.session.id[:], Seq: seq, Digest: digest(steps), SessionValues: t.values.Message(),
		Body: &commandpb.Command_Transaction{Transaction: steps},
	}, t.body.Changed(), 0)
	switch {
	case failed != nil:
		return 0, failed.WholeTransaction()
	case result.Err != nil:
		return 0, commitError(result)
	}
	for _, step := range steps.Steps {
		t.session.auditSchema(step.GetStatement().GetSql(), result.Index)
	}
	return result.Index, nil
}

// commitError returns the error of a transaction whose entry was rolled back.
func commitError(r *engine.Result) *fault.Error {
	e := fault.FromEntry(r)
	if errors.Is(r.Err, engine.ErrStepDiffers) {
		e = fault.BusyTransaction(e.Message)
		e.Index = r.Index
	}
	return e.WholeTransaction()
}

// abandon proposes an entry that prevents a session's request from being executed later. If the request was executed
// before, the result is the request's.
func (n *Node) abandon(ctx context.Context, term raft.Term, session [16]byte, seq uint64) (*engine.Result, *fault.Error) {
	return n.propose(ctx, term, &commandpb.Command{
		Session: session[:], Seq: seq, Body: &commandpb.Command_Abandon{Abandon: &commandpb.Abandon{}},
	})
}

// recallCommit returns the result of a commit whose answer was lost. It proposes an entry that either returns the stored
// result or prevents the commit.
func (n *Node) recallCommit(ctx context.Context, term raft.Term, session [16]byte, seq uint64) (raft.Index, *fault.Error) {
	result, failed := n.abandon(ctx, term, session, seq)
	switch {
	case failed != nil:
		return 0, failed
	case result.Err == nil:
		return result.Index, nil
	case engine.Abandoned(result.Err):
		return 0, &fault.Error{Class: sqlpb.Class_CLASS_NO_QUORUM, Retry: sqlpb.Retry_RETRY_TRANSACTION, Offset: -1,
			Message: engine.ErrAbandoned.Error() + ", because its leader has failed: repeat the transaction"}
	}
	return 0, commitError(result)
}

// rolledBackError returns the error of a transaction that was rolled back.
func rolledBackError(err error) *fault.Error {
	again := &fault.Error{Retry: sqlpb.Retry_RETRY_TRANSACTION, Offset: -1, Message: err.Error()}
	switch {
	case errors.Is(err, errDeposed), errors.Is(err, raft.ErrTermChanged):
		again.Class = sqlpb.Class_CLASS_NO_QUORUM
	case errors.Is(err, fault.ErrClosing), errors.Is(err, engine.ErrClosed):
		again.Class = sqlpb.Class_CLASS_SHUTTING_DOWN
	case errors.Is(err, errIdle), errors.Is(err, errLong), errors.Is(err, errRevocation), errors.Is(err, engine.ErrPinTimeout),
		errors.Is(err, engine.ErrOvertaken), errors.Is(err, engine.ErrSwitched):
		return fault.BusyTransaction(err.Error())
	case errors.Is(err, context.Canceled), errors.Is(err, context.DeadlineExceeded), errors.Is(err, errCancelled):
		return fault.Interrupted(err.Error())
	default: // an error of a statement, which would fail again
		return fault.FromEngine(err)
	}
	return again
}

// afterRollbackError returns the error of a request after the transaction was rolled back. The statement that caused the
// rollback has returned the message of SQLite alone.
func afterRollbackError(err error) *fault.Error {
	e := rolledBackError(err)
	if e.Class == sqlpb.Class_CLASS_SQL {
		e.Message += "; " + engine.ErrTransactionOver.Error()
	}
	return e
}
