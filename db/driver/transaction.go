package driver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/rsqld/rsqld/db/sqltext"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

const (
	// DefaultBusyTimeout is the default of Config.BusyTimeout.
	DefaultBusyTimeout = 10 * time.Second
	// DefaultCommitTimeout is the default of Config.CommitTimeout.
	DefaultCommitTimeout = 10 * time.Second
	// RollbackTimeout bounds a rollback. If the node does not answer in time, the driver closes the session, and the
	// node rolls back the transaction.
	RollbackTimeout = 2 * time.Second
	// RunTxPatience is how long RunTx repeats a transaction.
	RunTxPatience = 30 * time.Second
)

// TxState is the state of a Conn's transaction.
type TxState int

const (
	// TxNone means that no transaction is open.
	TxNone TxState = iota
	// TxOpen means that requests are part of a transaction.
	TxOpen
	// TxFailed means that the transaction was rolled back after an error. Rollback ends it, and so does Commit, which
	// fails.
	TxFailed
)

// txStatus is the state of the Conn's transaction.
type txStatus struct {
	state TxState
	// readOnly is set if the transaction reads a snapshot. The result of its end does not matter.
	readOnly bool
	// provisional is set from the first write on. Results may then depend on commits that a lost leader takes with it.
	provisional bool
	// cause is the error that ended the transaction; nil if it did not fail or the error is not known.
	cause *Error
	// savepoints contains the names of the savepoints, if one of them began the transaction. Its release commits.
	savepoints []string
	// unused contains the options of a transaction without requests. If its node is lost, it begins again on another one.
	unused *TxOptions
	// unsent is set if the Begin of the unused transaction is sent together with its first request.
	unsent bool
}

// Transaction returns the state of the Conn's transaction, as reported by its node.
func (c *Conn) Transaction() TxState {
	if c.tx.state == TxOpen && !c.tx.unsent && (c.stream == nil || c.stream.Err() != nil) {
		return TxFailed
	}
	return c.tx.state
}

// updateTransaction stores the state of the transaction that an answer reports. Answers to Control do not report it.
func (r *call) updateTransaction(now sqlpb.Transaction, why *Error) {
	if !r.transacts {
		return
	}
	c := r.conn
	switch now {
	case sqlpb.Transaction_TRANSACTION_NONE:
		c.tx = txStatus{}
	case sqlpb.Transaction_TRANSACTION_OPEN:
		c.tx.state, c.tx.cause = TxOpen, nil
	case sqlpb.Transaction_TRANSACTION_FAILED:
		c.tx.state, c.tx.cause = TxFailed, why
	}
}

// updateValues stores the session's values from an answer, if it has any.
func (r *call) updateValues(values *sqlpb.SessionValues) {
	if values != nil {
		r.conn.values = values
	}
	if r.commits {
		r.conn.endDeferral()
	}
}

// endDeferral ends a PRAGMA defer_foreign_keys from before the transaction. The node does so in its answer to the first
// statement, but there may have been none.
func (c *Conn) endDeferral() {
	if c.values.GetDeferForeignKeys() {
		c.values = proto.CloneOf(c.values) // a journal may have the same
		c.values.DeferForeignKeys = false
	}
}

// lostTransaction returns the error of requests in a transaction whose node was lost.
func lostTransaction(node string, cause error) *Error {
	return &Error{Class: ClassNoQuorum, Retry: RetryTransaction, Offset: -1, cause: cause,
		Message: fmt.Sprintf("lost %s, which rolls back the open transaction: run the whole transaction again", node)}
}

// loseTransaction records that the transaction was lost with its stream.
func (c *Conn) loseTransaction(node string, cause error) *Error {
	why := lostTransaction(node, cause)
	c.tx.state, c.tx.cause = TxFailed, why
	return why
}

// inTransaction reports whether a transaction is open. After the loss of its node it returns an error, until Rollback
// or Commit ends the transaction.
func (c *Conn) inTransaction() (bool, error) {
	if c.tx.state == TxNone {
		return false, nil
	}
	if c.stream == nil || c.stream.Err() != nil {
		if c.tx.cause == nil {
			c.tx.cause = lostTransaction(c.name(), errors.New("the stream broke"))
		}
		c.tx.state = TxFailed
		return true, c.tx.cause
	}
	return true, nil
}

// TxOptions are the options of BeginTransaction.
type TxOptions struct {
	// ReadOnly begins a transaction that reads a snapshot of the Conn's node. It does not wait for other transactions.
	// Level determines how recent the snapshot is.
	ReadOnly bool
	// Level is the consistency level of the snapshot. If it is empty, the level of the session applies.
	Level Level
	// Immediate selects [TxLockImmediate], Concurrent [TxLockConcurrent], and Exclusive [TxLockExclusive]. Concurrent
	// excludes the others. Without them, Config.TxLock applies. Concurrent and Exclusive have no effect with ReadOnly.
	Immediate, Concurrent, Exclusive bool
}

// withLock returns the options with a kind of transaction, unless they have one.
func (o TxOptions) withLock(lock TxLock) TxOptions {
	if !o.ReadOnly && !o.Immediate && !o.Concurrent && !o.Exclusive {
		o.Immediate, o.Concurrent, o.Exclusive = lock == TxLockImmediate, lock == TxLockConcurrent, lock == TxLockExclusive
	}
	return o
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
	if c.tx.state == TxNone && !o.ReadOnly && !o.Immediate {
		if err := c.ensureReady(ctx); err != nil {
			return err
		}
		o.Level = cmp.Or(o.Level, c.level)
		c.tx = txStatus{state: TxOpen, unused: &o, unsent: true}
		return nil
	}
	// A Begin whose answer is lost has no effect: the node rolls back the transaction when the stream ends.
	call := &call{conn: c, single: true, reads: true, transacts: true, within: c.tx.state != TxNone, failover: failover{left: maxMoves}}
	call.frame = func(ctx context.Context, id uint64) *sqlpb.ClientFrame { return c.beginFrame(ctx, id, &o) }
	if err := call.runWithoutRows(ctx); err != nil {
		return err
	}
	c.tx.readOnly, c.tx.unused = o.ReadOnly, &o
	return nil
}

// beginFrame returns the frame that begins a transaction.
func (c *Conn) beginFrame(ctx context.Context, id uint64, o *TxOptions) *sqlpb.ClientFrame {
	begin := &sqlpb.Begin{Id: id, ReadOnly: o.ReadOnly, Immediate: o.Immediate, Level: levels[cmp.Or(o.Level, c.level)], MinIndex: c.Index(),
		TimeoutMs: milliseconds(max(c.busyTimeout, c.connector.config.BusyTimeout)), MaxStalenessMs: milliseconds(c.connector.config.MaxStaleness), SessionValues: c.values,
		Concurrent: o.Concurrent && !o.ReadOnly, Exclusive: o.Exclusive && !o.ReadOnly, Provisional: !o.ReadOnly,
		LockTimeoutMs: milliseconds(c.busyTimeout)}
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

// Commit commits the transaction. If a deferred foreign key is violated, it returns [ErrForeignKey] and the transaction
// remains open, as in SQLite. Otherwise the transaction has ended, also after an error. Commit waits while the cluster
// executes the transaction, until ctx ends. If the answer is lost, Commit requests it again, also from other nodes. Without
// a deadline it stops doing so Config.CommitTimeout after the loss. The error is then [ErrOutcomeUnknown]. After any other
// error the transaction was rolled back; RetryTransaction means that it may be run again.
func (c *Conn) Commit(ctx context.Context) error {
	if c.journal != nil {
		return c.journal.keep(ctx, func() error { return c.Commit(ctx) })
	}
	if c.tx.state == TxNone {
		return noTransaction("commit")
	}
	c.endDeferral()
	if c.tx.unsent {
		c.tx = txStatus{}
		return nil
	}
	if _, err := c.inTransaction(); err != nil {
		if c.tx.unused != nil {
			err = nil // there is nothing to commit
		}
		c.tx = txStatus{}
		return err
	}
	repeatTimeout := c.connector.config.CommitTimeout
	if deadline, has := ctx.Deadline(); has {
		repeatTimeout = time.Until(deadline)
	}
	c.streaming.buffer()
	begun := c.tx
	call := &call{conn: c, single: true, transacts: true, repeatTimeout: repeatTimeout}
	if call.within = begun.readOnly; !begun.readOnly {
		// The session may now move to other nodes with its id, because the write number identifies the commit.
		c.tx, c.outcomePending, call.numbered = txStatus{}, true, true
	}
	call.frame = call.commitFrame
	err := call.runWithoutRows(ctx)
	if errors.Is(err, ErrForeignKey) && c.tx.state == TxOpen {
		c.tx = begun
		return err
	}
	c.tx = txStatus{}
	if err == nil {
		if !begun.readOnly {
			c.markStored()
		}
		return nil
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
	c.journal = nil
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
	call := &call{conn: c, single: true, transacts: true, numbered: true}
	// The other Conn may have sent the commit, so only a final answer proves a rollback.
	call.unknown = &Error{Class: ClassOutcomeUnknown, Retry: RetryNever, Offset: -1,
		Message: "outcome unknown: the cluster cannot tell whether the transaction was committed; check that before you repeat it"}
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
	if c.tx.state == TxNone {
		return noTransaction("rollback")
	}
	c.endDeferral()
	// The caller of a failed transaction has received its error.
	unsent, unconfirmed := c.tx.unsent, c.tx.provisional && c.tx.state == TxOpen
	_, lost := c.inTransaction()
	c.tx = txStatus{}
	if lost != nil && unconfirmed {
		return lost
	}
	if unsent || lost != nil {
		return nil
	}
	c.streaming.buffer()
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), RollbackTimeout)
	defer cancel()
	call := &call{conn: c, single: true, reads: true, transacts: true, within: true}
	call.frame = func(ctx context.Context, id uint64) *sqlpb.ClientFrame {
		return &sqlpb.ClientFrame{Frame: &sqlpb.ClientFrame_Rollback{Rollback: &sqlpb.Rollback{Id: id, TimeoutMs: c.timeoutMs(ctx)}}}
	}
	err := call.runWithoutRows(ctx)
	c.tx = txStatus{}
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

// sqlError returns an error with a message of SQLite.
func sqlError(message string) *Error {
	return &Error{Class: ClassSQL, Code: 1, ExtendedCode: 1, Retry: RetryNever, Offset: -1, Message: message}
}

// runWithoutRows runs a request whose answer has no rows.
func (r *call) runWithoutRows(ctx context.Context) error {
	results, err := r.run(ctx)
	if err != nil {
		return err
	}
	return results.Close()
}

// control executes a text that begins or ends a transaction, and a text with several statements some of which do.
// It returns nil for any other request.
func (c *Conn) control(ctx context.Context, r Request) (*Results, error) {
	if !isSingle(r.SQL) {
		parts := c.parts(r.SQL)
		if parts == nil {
			return nil, nil
		}
		if text, whole := wholeTransactions(parts); whole && c.tx.state == TxNone {
			r.Statements, r.Atomic = []Statement{{text, r.Args}}, true
			results, err := c.execute(ctx, r)
			last := parts[len(parts)-1]
			if err == nil && (sqltext.ParseControl(last) == sqltext.Commit || isSavepoint(last)) {
				results.call.commits = true
				c.endDeferral()
			}
			return results, err
		}
		if len(r.Args) == 0 {
			return c.sequence(ctx, r, parts)
		}
	}
	if len(r.Args) > 0 {
		return nil, nil
	}
	var err error
	switch kind := sqltext.ParseControl(r.SQL); kind {
	case sqltext.Begin, sqltext.BeginImmediate, sqltext.BeginConcurrent:
		err = c.BeginTransaction(ctx, TxOptions{ReadOnly: r.ReadOnly, Level: r.Level,
			Immediate: kind == sqltext.BeginImmediate, Concurrent: kind == sqltext.BeginConcurrent})
	case sqltext.Commit:
		err = c.Commit(ctx)
	case sqltext.Rollback:
		err = c.Rollback(ctx)
	default:
		if s, _, is := sqltext.ParseSavepoint(r.SQL); is && c.ownsSavepoints() {
			return c.savepoint(ctx, r, s)
		}
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return c.empty(), nil
}

// empty returns the results of a statement that the driver has executed itself.
func (c *Conn) empty() *Results {
	done := &sqlpb.ServerFrame{Frame: &sqlpb.ServerFrame_Done{Done: &sqlpb.Done{Index: c.connector.Index()}}}
	return &Results{call: &call{conn: c, single: true}, queue: []*sqlpb.ServerFrame{done}}
}

// sequence executes the parts of a text one after the other, up to the first error, and keeps the results in memory.
func (c *Conn) sequence(ctx context.Context, r Request, parts []string) (*Results, error) {
	all := &Results{call: &call{conn: c}, buffered: true}
	for _, part := range parts {
		r.SQL = part
		results, err := c.Execute(ctx, r)
		if err == nil {
			results.buffer()
			all.queue, err = append(all.queue, results.queue...), results.failure
		}
		if err != nil {
			all.failure = err
			break
		}
	}
	if failed, is := errors.AsType[*Error](all.failure); is && len(all.queue) > 0 && failed.Retry == RetrySame {
		failed.Retry = RetryNever // a repetition would execute the earlier parts again
	}
	if len(all.queue) == 0 {
		return nil, all.failure
	}
	return all, nil
}

// ownsSavepoints reports whether a savepoint statement may begin or end a transaction. In a transaction that BEGIN began
// it cannot, and the node alone executes it.
func (c *Conn) ownsSavepoints() bool { return c.tx.state == TxNone || c.tx.savepoints != nil }

// savepoint executes a savepoint statement. Outside a transaction, SAVEPOINT begins one, and the release of this
// savepoint commits it.
func (c *Conn) savepoint(ctx context.Context, r Request, s sqltext.Savepoint) (*Results, error) {
	begins := c.tx.state == TxNone
	if begins {
		if s.Verb != sqltext.SetSavepoint {
			return nil, sqlError("no such savepoint: " + s.Name)
		}
		if err := c.BeginTransaction(ctx, TxOptions{Level: r.Level}); err != nil {
			return nil, err
		}
	}
	names := c.tx.savepoints
	at := len(names) - 1
	for at >= 0 && sqltext.FoldName(names[at]) != sqltext.FoldName(s.Name) {
		at--
	}
	if s.Verb == sqltext.ReleaseSavepoint && at == 0 {
		if err := c.Commit(ctx); err != nil {
			return nil, err
		}
		return c.empty(), nil
	}
	results, err := c.execute(ctx, r)
	if err != nil && s.Verb == sqltext.RollbackTo && at == 0 && c.Transaction() == TxFailed {
		// All changes are undone. An error would keep the program from the RELEASE, which reports it and ends the transaction.
		results, err = c.empty(), nil
	}
	if err != nil {
		if begins {
			err = errors.Join(err, c.Rollback(ctx))
		}
		return nil, err
	}
	switch s.Verb {
	case sqltext.SetSavepoint:
		c.tx.savepoints = append(names, s.Name)
	case sqltext.ReleaseSavepoint:
		c.tx.savepoints = names[:at]
	case sqltext.RollbackTo:
		c.tx.savepoints = names[:at+1]
	}
	return results, nil
}
