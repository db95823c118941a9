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

// Transaction returns the state of the Conn's transaction, as reported by its node.
func (c *Conn) Transaction() TxState {
	switch {
	case !c.tx.Exists():
		return TxNone
	case !c.tx.Works(), c.tx.IsSent() && !c.Connected():
		return TxFailed
	}
	return TxOpen
}

// TxInfo describes the transaction of a Conn. It is zero if there is none.
type TxInfo struct {
	// Nesting tells which statements would end the transaction.
	Nesting sqltext.Nesting
	// ReadOnly reports that the transaction cannot write, and HoldsLock that other writers may be waiting for it.
	ReadOnly, HoldsLock bool
}

// TxInfo describes the transaction, for programs that execute the statements of others.
func (c *Conn) TxInfo() (info TxInfo) {
	if !c.tx.Exists() {
		return info
	}
	if info.Nesting = *c.tx.Savepoints(); !info.Nesting.Open() {
		info.Nesting.Add("BEGIN")
	}
	o := c.tx.Options()
	info.ReadOnly, info.HoldsLock = o.ReadOnly && !o.Lazy, c.Transaction() == TxOpen && !o.ReadOnly && !c.tx.IsBlank()
	return info
}

// updateTransaction stores the state of the transaction that an answer reports. Answers to Control do not report it.
func (r *call) updateTransaction(now sqlpb.Transaction, why error) {
	switch tx := &r.conn.tx; {
	case !r.transacts || !tx.IsSent():
	case now == sqlpb.Transaction_TRANSACTION_NONE:
		tx.End()
	case now == sqlpb.Transaction_TRANSACTION_FAILED:
		tx.Fail(why)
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
	c.tx.Fail(why)
	return why
}

// checkTransaction returns an error after the loss of the transaction's node, until Rollback or Commit ends it.
func (c *Conn) checkTransaction() error {
	if !c.tx.IsSent() || c.Connected() {
		return nil
	}
	if c.tx.Cause() == nil {
		c.loseTransaction(c.name(), errors.New("the stream broke"))
	}
	return c.tx.Cause()
}
