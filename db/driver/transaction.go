package driver

import (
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
	// immediate is set if the program has asked for the lock, which it may use as a mutex.
	immediate bool
	// snapshot is the index of the last entry of the database that a read-only transaction sees.
	snapshot uint64
	// provisional is set from the first write on. Results may then depend on commits that a lost leader takes with it.
	provisional bool
	// hasChangedRows reports that a commit would certainly be a log entry.
	hasChangedRows bool
	// cause is the error that ended the transaction; nil if it did not fail or the error is not known.
	cause *Error
	// savepoints contains the savepoints, if one of them began the transaction. Its release commits.
	savepoints sqltext.Nesting
	// unused contains the options of a transaction without requests. If its node is lost, it begins again on another one.
	unused *TxOptions
	// blank contains the options of a read-write transaction that has neither taken the lock nor executed a statement.
	blank *TxOptions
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
