package driver

import (
	"cmp"
	"context"

	"github.com/rsqld/rsqld/db/driver/internal/waiting"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// TxOptions are the options of BeginTransaction.
type TxOptions struct {
	// ReadOnly begins a transaction that reads a snapshot of the Conn's node. It does not wait for other transactions.
	// Level determines how recent the snapshot is.
	ReadOnly bool
	// Level is the consistency level of the snapshot. If it is empty, the level of the session applies.
	Level Level
	// Immediate selects [TxLockImmediate], Concurrent [TxLockConcurrent], and Exclusive [TxLockExclusive]. Concurrent
	// excludes the others. Without them, Config.TxLock applies. Concurrent and Exclusive have no effect with ReadOnly.
	// Immediate together with Exclusive is BEGIN EXCLUSIVE.
	Immediate, Concurrent, Exclusive bool

	// lazy is set for TxLockLazy, and standIn for txLockStandIn, each together with Exclusive.
	lazy, standIn bool
	// brief is set for a read-only transaction that the driver ends at once.
	brief bool
}

// withLock returns the options with a kind of transaction, unless they have one.
func (o TxOptions) withLock(lock TxLock) TxOptions {
	if o.ReadOnly || o.Concurrent || o.Exclusive {
		return o
	}
	if !o.Immediate {
		o.Immediate, o.Concurrent = lock == TxLockImmediate, lock == TxLockConcurrent
		o.lazy, o.standIn = lock == TxLockLazy, lock == txLockStandIn
	}
	o.Exclusive = lock == TxLockExclusive || lock == TxLockLazy || o.standIn
	return o
}

// isAdaptable reports whether the setting sql.transactions=always-concurrent makes the transaction concurrent.
func (o TxOptions) isAdaptable() bool { return !o.ReadOnly && (!o.Exclusive || o.standIn) }

// isPlain reports whether the options leave the kind of the transaction to the setting sql.transactions.
func (o TxOptions) isPlain() bool {
	return !o.ReadOnly && !o.Immediate && !o.Concurrent && !o.Exclusive
}

// noteBegun learns the setting of the database from the answer to a Begin.
func (c *Conn) noteBegun(o *TxOptions, done *sqlpb.Done) {
	if o.isAdaptable() {
		c.connector.writers.adapts.Store(done.GetAdapted())
	}
	if o.isPlain() && c.waits && c.connector.config.RepeatTransactions {
		c.connector.holders.notePlain(done)
	}
}

// BeginTransaction begins a transaction. All requests until Commit or Rollback are executed as a whole or not at all.
// Unless the options say otherwise, the node receives it together with the first statement, which takes the write lock
// of the cluster. It waits for other transactions until Config.BusyTimeout has passed or its context ends. The error is
// then [ErrBusy] and names the session with the open transaction, and the statement can be repeated. Requests in a
// transaction have no write numbers, and fail with RetryTransaction if their node is lost, unless Config.RepeatTransactions
// can repeat them.
func (c *Conn) BeginTransaction(ctx context.Context, o TxOptions) error {
	return c.beginRecorded(ctx, o.withLock(c.connector.config.TxLock))
}

// begin begins a transaction, regardless of Config.TxLock.
func (c *Conn) begin(ctx context.Context, o TxOptions) error {
	if err := checkLevel(o.Level); err != nil {
		return protocolError("%v", err)
	}
	if o.Immediate && o.Concurrent {
		return protocolError("a transaction cannot be both immediate and concurrent")
	}
	if o.Exclusive && o.Concurrent {
		return protocolError("a transaction cannot be both exclusive and concurrent")
	}
	if c.tx.unsent {
		return sqlError("cannot start a transaction within a transaction")
	}
	c.hasTransacted = c.hasTransacted || !o.ReadOnly
	if err := c.awaitLevel(ctx, o.Level); err != nil {
		return err
	}
	if c.tx.state == TxNone && !o.ReadOnly && !o.Immediate {
		if err := c.ensureReady(ctx); err != nil {
			return err
		}
		o.Level = cmp.Or(o.Level, c.level)
		c.tx = txStatus{state: TxOpen, unused: &o, unsent: true}
		return nil
	}
	// A Begin whose answer is lost has no effect: the node rolls back the transaction when the stream ends.
	call := &call{conn: c, single: true, reads: true, transacts: true, within: c.tx.state != TxNone}
	call.failover = failover{left: maxMoves, toReady: o.ReadOnly && c.prefersReady(o.Level)}
	if call.stake = waiting.WorkAtLeader; o.ReadOnly || call.within {
		call.stake = c.readStake(o.Level)
	}
	call.frame = func(ctx context.Context, id uint64) *sqlpb.ClientFrame { return call.beginFrame(ctx, id, &o) }
	results, err := call.run(ctx)
	if err != nil {
		return err
	}
	c.noteBegun(&o, call.first.GetDone())
	if call.first.GetDone().GetAdapted() {
		c.tx.blank = &o
	}
	results.NextResult()
	c.tx.readOnly, c.tx.snapshot, c.tx.unused = o.ReadOnly, results.Done().Index, &o
	c.tx.immediate = o.Immediate
	return results.Close()
}

// beginFrame returns the frame that begins a transaction.
func (r *call) beginFrame(ctx context.Context, id uint64, o *TxOptions) *sqlpb.ClientFrame {
	c := r.conn
	begin := &sqlpb.Begin{Id: id, ReadOnly: o.ReadOnly, Immediate: o.Immediate, Level: levels[cmp.Or(o.Level, c.level)], MinIndex: c.Index(),
		TimeoutMs: milliseconds(max(c.busyTimeout, c.connector.config.BusyTimeout)), MaxStalenessMs: milliseconds(c.connector.config.MaxStaleness), SessionValues: c.values,
		Concurrent: o.Concurrent && !o.ReadOnly, Exclusive: o.Exclusive && !o.ReadOnly, Provisional: !o.ReadOnly,
		LockTimeoutMs: milliseconds(c.busyTimeout), Adaptable: o.isAdaptable(), Brief: o.brief, OnlyTerm: r.onlyTerm()}
	if c.queued > 0 {
		begin.LockTimeoutMs = milliseconds(c.lockTimeout() - c.queued)
	}
	if _, has := ctx.Deadline(); has && (o.ReadOnly || o.Immediate) {
		begin.TimeoutMs = min(begin.TimeoutMs, c.timeoutMs(ctx))
	}
	return &sqlpb.ClientFrame{Frame: &sqlpb.ClientFrame_Begin{Begin: begin}}
}

// useTransaction reports whether the next request is part of a transaction. If the node of the transaction was lost, it
// returns an error, or begins an unused transaction again. If the request must begin the transaction, begin contains its
// options.
func (c *Conn) useTransaction(ctx context.Context) (within bool, begin *TxOptions, err error) {
	unused := c.tx.unused
	if c.tx.unsent {
		c.tx = txStatus{}
		return false, unused, nil
	}
	c.tx.unused = nil
	within, err = c.inTransaction()
	if err == nil || unused == nil {
		return within, nil, err
	}
	lost := c.tx
	c.tx = txStatus{}
	if c.begin(ctx, *unused) != nil {
		c.tx = lost
		return true, nil, err
	}
	c.tx.unused = nil
	return true, nil, nil
}
