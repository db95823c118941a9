package driver

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// Commit commits the transaction. If a deferred foreign key is violated, it returns [ErrForeignKey] and the transaction
// remains open, as in SQLite. Otherwise the transaction has ended, also after an error. Commit waits while the cluster
// executes the transaction, until ctx ends. If the answer is lost, Commit requests it again, also from other nodes. Without
// a deadline it stops doing so Config.CommitTimeout after the loss. The error is then [ErrOutcomeUnknown]. After any other
// error the transaction was rolled back; RetryTransaction means that it may be run again.
func (c *Conn) Commit(ctx context.Context) error {
	if c.journal != nil {
		return c.journal.keep(ctx, func() error { return c.Commit(ctx) })
	}
	if !c.tx.Exists() {
		return noTransaction("commit")
	}
	c.endDeferral()
	if err := c.checkTransaction(); err != nil || c.tx.IsUnsent() {
		if c.tx.IsUnused() {
			err = nil // there is nothing to commit
		}
		c.tx.End()
		return err
	}
	repeatTimeout := c.connector.config.CommitTimeout
	if deadline, has := ctx.Deadline(); has {
		repeatTimeout = time.Until(deadline)
	}
	c.streaming.buffer()
	begun := c.tx
	call := &call{conn: c, single: true, stake: c.readStake(""), joins: begun.Options().ReadOnly}
	call.history = history{transacts: true, repeatTimeout: repeatTimeout, onlyUnlocks: begun.OnlyUnlocks()}
	if call.frame = call.commitFrame; !call.joins {
		// The session may now move to other nodes with its id, because the write number identifies the commit.
		c.tx.End()
		c.outcomePending, call.numbered = true, true
	}
	err := call.runWithoutRows(ctx)
	c.tx.End()
	switch {
	case call.isSettled(), err == nil && call.joins:
		return nil
	case err == nil:
		c.markStored(begun.HasChanged())
		return nil
	case errors.Is(err, ErrForeignKey) && call.first.GetError().GetTransaction() == sqlpb.Transaction_TRANSACTION_OPEN:
		c.tx.Restore(begun)
		return err
	}
	if call.id == 0 { // not sent: the transaction is still open on the node
		c.closeStream()
	}
	return c.commitError(err)
}

// commitFrame returns the frame that commits a transaction.
func (r *call) commitFrame(ctx context.Context, id uint64) *sqlpb.ClientFrame {
	return &sqlpb.ClientFrame{Frame: &sqlpb.ClientFrame_Commit{Commit: &sqlpb.Commit{Id: id, Seq: r.seq, TimeoutMs: deadlineMs(ctx)}}}
}

// CommitID identifies a commit in the whole cluster.
type CommitID struct {
	Session [16]byte
	Seq     uint64
	// Database is the value of [Conn.DatabaseID].
	Database uint64
}

// NextCommit returns the id of the open transaction's commit. The transaction is not repeated from then on, because its commit
// would have another id.
func (c *Conn) NextCommit() (id CommitID) {
	c.journal.stopRepeating()
	copy(id.Session[:], c.session)
	id.Seq, id.Database = c.seq+1, c.database.id
	return id
}

// ResolveCommit returns the result of a commit that another Conn may have sent. If the transaction is not committed yet,
// it is rolled back and never will be committed. The error is then the same as that of [Conn.Commit]. The other Conn must
// not have written since, and c must be closed afterwards.
func (c *Conn) ResolveCommit(ctx context.Context, id CommitID) error {
	c.closeStream()
	c.session, c.seq, c.storedAt, c.outcomePending = id.Session[:], id.Seq-1, time.Now(), true
	c.database.id, c.database.pinned = id.Database, true
	call := &call{conn: c, single: true, numbered: true, history: history{transacts: true, lostAt: time.Now()}}
	// The other Conn may have sent the commit, so only a final answer proves a rollback.
	call.unknown = &Error{Class: ClassOutcomeUnknown, Retry: RetryNever, Offset: -1,
		Message: "outcome unknown: the cluster cannot tell whether the transaction was committed" + unknownAdvice}
	call.frame = call.commitFrame
	return c.commitError(call.runWithoutRows(ctx))
}

// commitError returns the error of a commit. The transaction has ended, so the commit alone cannot be repeated:
// RetrySame becomes RetryTransaction, and an unreachable cluster is a lost transaction.
func (c *Conn) commitError(err error) error {
	var failed *Error
	switch {
	case errors.As(err, &failed):
		if failed.Retry == RetrySame && failed.Class != ClassOutcomeUnknown {
			failed.Retry = RetryTransaction
		}
	case errors.Is(err, ErrUnreachable):
		return lostTransaction(c.name(), err)
	}
	return err
}

// Rollback rolls back the transaction, which has ended also after an error. From its first write on, the results of a
// transaction are provisional. An error with RetryTransaction means that they could not be confirmed, for example because the
// node was lost: the caller must not act on them, and may run the transaction again.
func (c *Conn) Rollback(ctx context.Context) error {
	if c.journal != nil {
		return c.journal.keep(ctx, func() error { return c.Rollback(ctx) })
	}
	if c.tx.IsAbandoned() {
		c.tx.End()
		return nil
	}
	if !c.tx.Exists() {
		return noTransaction("rollback")
	}
	c.endDeferral()
	// The caller of a failed transaction has received its error.
	unsent, unconfirmed := c.tx.IsUnsent(), c.tx.IsProvisional()
	lost, stake := c.checkTransaction(), c.readStake("")
	if lost != nil || !unconfirmed { // otherwise the session must stay, because only its node can confirm the results
		c.tx.End()
	}
	if lost != nil && unconfirmed {
		return lost
	}
	if unsent || lost != nil {
		return nil
	}
	c.streaming.buffer()
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), RollbackTimeout)
	defer cancel()
	call := &call{conn: c, single: true, reads: true, joins: true, stake: stake}
	call.frame = func(ctx context.Context, id uint64) *sqlpb.ClientFrame {
		return &sqlpb.ClientFrame{Frame: &sqlpb.ClientFrame_Rollback{Rollback: &sqlpb.Rollback{Id: id, TimeoutMs: c.timeoutMs(ctx)}}}
	}
	err := call.runWithoutRows(ctx)
	c.tx.End()
	if failed, is := errors.AsType[*Error](err); err == nil || is && failed.Retry == RetryTransaction && !call.streamLost {
		return err
	}
	c.closeStream() // the node rolls back the transaction when the stream ends
	if unconfirmed {
		return lostTransaction(cmp.Or(call.node, c.name()), err)
	}
	return nil
}

// noTransaction returns SQLite's error for a COMMIT or ROLLBACK outside a transaction.
func noTransaction(verb string) *Error {
	return sqlError("cannot " + verb + " - no transaction is active")
}
