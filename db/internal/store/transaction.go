package store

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

// Begin begins a read-write transaction on this node, which is the leader of term. It waits until it holds the gate and
// all entries of the log are applied.
func (st *Store) Begin(ctx context.Context, term raft.Term, owner Owner, values engine.SessionValues) (*Tx, *fault.Error) {
	ctx, cancel := st.cluster.Bounded(ctx)
	defer cancel()
	t := &Tx{store: st, owner: owner, values: values, term: term, begun: time.Now()}
	failed := st.gate.acquire(ctx, t)
	st.measured.Waits.Since(t.begun)
	if failed != nil {
		return nil, failed
	}
	if failed := st.enterTransaction(ctx, t); failed != nil {
		st.gate.release(t)
		return nil, failed
	}
	st.life.Go(t.supervise)
	return t, nil
}

// enterTransaction begins t in the database. The caller holds the gate exclusively.
func (st *Store) enterTransaction(ctx context.Context, t *Tx) *fault.Error {
	// The log may contain writes of a former leader, and writes whose clients have stopped waiting.
	if failed := st.cluster.CatchUpAll(ctx); failed != nil {
		return failed
	}
	if leader, now, _ := st.replica.Leader(); leader != st.self.Node || now != t.term {
		return st.cluster.NotLeader()
	}
	first, failed := st.StepOptions()
	if failed != nil {
		return failed
	}
	if failed := st.RefuseExpired([16]byte(t.owner.ID())); failed != nil {
		return failed
	}
	body, err := st.engine.Begin(t.values, first)
	if err != nil {
		return st.beginError(err)
	}
	t.Index = st.replica.Applied()
	t.mu.Lock()
	t.Body, t.quiet = body, time.Now()
	t.mu.Unlock()
	return nil
}

// RefuseExpired returns an error for a session that cannot commit a transaction.
func (st *Store) RefuseExpired(session [16]byte) *fault.Error {
	if st.engine.IsNew(session) {
		return nil
	}
	refused, err := st.engine.Recall(session, math.MaxInt64, 0)
	switch {
	case err != nil:
		return st.beginError(err)
	case refused != nil:
		return fault.FromEngine(refused.Err)
	}
	return nil
}

// beginError returns the error for a database that cannot begin a transaction.
func (st *Store) beginError(err error) *fault.Error {
	if errors.Is(err, engine.ErrClosed) || errors.Is(err, engine.ErrQuarantined) {
		return fault.FromEngine(err)
	}
	if st.volume.LacksSpace(err) {
		return st.disk.FullError(err.Error())
	}
	return fault.NoLeader(fmt.Sprintf("node %d accepts no writes: %v", st.self.Node, err))
}

// StepOptions returns the time and the random seed for a statement of a transaction.
func (st *Store) StepOptions() (engine.StepOptions, *fault.Error) {
	unixNano, failed := st.clock.Stamp()
	return engine.StepOptions{UnixNano: unixNano, Seed: rand.Uint64()}, failed
}

// Commit proposes the changes of the transaction as the session's write with the number seq. It returns the entry's
// index after this node has applied it. The transaction has ended, unless a deferred foreign key is violated.
func (t *Tx) Commit(ctx context.Context, seq uint64) (raft.Index, *fault.Error) {
	st := t.store
	ctx, cancel := st.cluster.Bounded(ctx)
	defer cancel()
	t.setCommitting(true)
	defer func() {
		t.setCommitting(false)
		if t.Body.Err() != nil {
			st.gate.release(t)
		}
	}()
	steps, err := t.Body.Finish(ctx)
	switch {
	case err != nil && t.Body.Err() == nil:
		return 0, fault.FromEngine(err)
	case errors.Is(err, engine.ErrTransactionOver):
		return 0, AfterRollbackError(err).WholeTransaction()
	case err != nil:
		return 0, RolledBackError(err).WholeTransaction()
	case steps == nil:
		// A transaction without writes is valid if this node is still the leader, because no other leader can have
		// changed what it has read.
		if failed := st.cluster.CatchUp(ctx); failed != nil {
			return 0, failed.WholeTransaction()
		}
		return t.Index, nil
	}
	result, failed := st.Submit(ctx, t.term, &commandpb.Command{
		Session: t.owner.ID(), Seq: seq, Digest: Digest(steps), SessionValues: t.values.Message(),
		Body: &commandpb.Command_Transaction{Transaction: steps},
	}, t.Body.Changed(), 0)
	switch {
	case failed != nil:
		return 0, failed.WholeTransaction()
	case result.Err != nil:
		return 0, commitError(result)
	}
	for _, step := range steps.Steps {
		t.owner.Committed(step.GetStatement().GetSql(), result.Index)
	}
	return result.Index, nil
}

// Abandon proposes an entry that prevents a session's request from being executed later. If the request was executed
// before, the result is the request's.
func (st *Store) Abandon(ctx context.Context, term raft.Term, session [16]byte, seq uint64) (*engine.Result, *fault.Error) {
	return st.Propose(ctx, term, &commandpb.Command{
		Session: session[:], Seq: seq, Body: &commandpb.Command_Abandon{Abandon: &commandpb.Abandon{}},
	})
}

// RecallCommit returns the result of a commit whose answer was lost. It proposes an entry that either returns the stored
// result or prevents the commit.
func (st *Store) RecallCommit(ctx context.Context, term raft.Term, session [16]byte, seq uint64) (raft.Index, *fault.Error) {
	result, failed := st.Abandon(ctx, term, session, seq)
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
