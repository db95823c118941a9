package driver

import (
	"cmp"
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"
)

// tx implements [driver.Tx].
type tx struct{ conn *Conn }

// Commit implements [driver.Tx]. It waits like [Conn.Commit]. The transaction has ended in any case, because
// database/sql permits no further use.
func (t tx) Commit() error {
	t.conn.isolation = ""
	err := t.conn.Commit(context.Background())
	if !t.conn.tx.Exists() {
		return err
	}
	return errors.Join(err, t.Rollback())
}

// Rollback implements [driver.Tx].
func (t tx) Rollback() error {
	t.conn.isolation = ""
	return t.conn.Rollback(context.Background())
}

// BeginTx implements [driver.ConnBeginTx]. Transactions are serializable, which satisfies every isolation level of
// database/sql. [sql.LevelLinearizable] selects [LevelLinearizable], unless the context has [LevelStrong].
func (c *Conn) BeginTx(ctx context.Context, opts driver.TxOptions) (driver.Tx, error) {
	if c.closed {
		return nil, driver.ErrBadConn
	}
	if c.tx.Exists() {
		// The text BEGIN began a transaction on this connection, which database/sql does not notice.
		return nil, sqlError("cannot start a transaction within a transaction")
	}
	lock, _ := ctx.Value(txLockKey{}).(TxLock)
	if err := checkTxLock(lock); err != nil {
		return nil, protocolError("%v", err)
	}
	o := TxOptions{ReadOnly: opts.ReadOnly, Level: levelOf(ctx)}
	if ctx.Value(mustLockKey{}) != nil && !o.ReadOnly {
		o.Immediate, o.Exclusive = true, true
	}
	var isolation Level
	if sql.IsolationLevel(opts.Isolation) == sql.LevelLinearizable && o.Level != LevelStrong {
		o.Level, isolation = LevelLinearizable, LevelLinearizable
	}
	if err := c.beginRecorded(ctx, o.withLock(cmp.Or(lock, c.connector.config.TxLock))); err != nil {
		return nil, err
	}
	c.isolation = isolation
	return tx{c}, nil
}

// Begin implements [driver.Conn].
func (c *Conn) Begin() (driver.Tx, error) { return c.BeginTx(context.Background(), driver.TxOptions{}) }

// RunTxConflicts is the number of conflicts after which RunTx takes the write lock, so that every transaction ends.
const RunTxConflicts = 2

// RunTx runs f in a transaction and commits it. If an error reports that the transaction was rolled back and may be
// repeated (RetryTransaction), RunTx calls f again, until RunTxPatience has passed or ctx ends. f must not keep results
// of earlier calls. After any other error of f or of the commit, RunTx rolls back the transaction and returns the
// error. It never repeats a transaction whose outcome is unknown.
//
// If the rollback cannot confirm the results that f has seen, RunTx repeats f whatever its error was. After RunTxConflicts
// errors that match [ErrConflict], it uses BEGIN EXCLUSIVE.
func RunTx(ctx context.Context, db *sql.DB, opts *sql.TxOptions, f func(*sql.Tx) error) error {
	pause, conflicts := 5*time.Millisecond, 0
	for begun := time.Now(); ; {
		err := runOnce(ctx, db, opts, f)
		if !IsRetryable(err) || time.Since(begun) > RunTxPatience {
			return err
		}
		if errors.Is(err, ErrConflict) && conflicts < RunTxConflicts && ctx.Err() == nil {
			if conflicts++; conflicts == RunTxConflicts {
				ctx = context.WithValue(ctx, mustLockKey{}, true)
			}
			continue // the other writer has finished
		}
		if sleep(ctx, pause/2+rand.N(pause)) != nil {
			return fmt.Errorf("%w; not repeated: %w", err, context.Cause(ctx))
		}
		pause = min(2*pause, time.Second)
	}
}

func runOnce(ctx context.Context, db *sql.DB, opts *sql.TxOptions, f func(*sql.Tx) error) error {
	tx, err := db.BeginTx(ctx, opts)
	if err != nil {
		return err
	}
	defer func() { _ = tx.Rollback() }() // it has an effect only if f panics
	if err = f(tx); err == nil {
		return tx.Commit()
	}
	if unconfirmed := tx.Rollback(); IsRetryable(unconfirmed) && !IsRetryable(err) {
		// err is not wrapped, because it may be based on rows that were never committed.
		return fmt.Errorf("%w (the function had failed with: %v)", unconfirmed, err)
	}
	return err
}

// IsRetryable reports whether a transaction that has failed with err may succeed if it is rolled back and run again
// from its beginning, as after a conflict or a failover. It is false for nil, and if the outcome is unknown.
//
// [RunTx] retries by this test. Use it for a retry loop around a library that begins its own transactions.
func IsRetryable(err error) bool {
	failed, ok := errors.AsType[*Error](err)
	if !ok {
		return false
	}
	switch failed.Class {
	case ClassBusy, ClassNoQuorum, ClassShuttingDown, ClassStale:
		return failed.Retry == RetryTransaction || failed.Retry == RetrySame
	}
	return failed.Retry == RetryTransaction
}

// mustLockKey marks the context of an attempt of RunTx that must not have a conflict.
type mustLockKey struct{}

// txLockKey is the key of a TxLock in a context.
type txLockKey struct{}

// WithTxLock returns a context that replaces Config.TxLock for BeginTx of database/sql and for [RunTx].
func WithTxLock(ctx context.Context, lock TxLock) context.Context {
	return context.WithValue(ctx, txLockKey{}, lock)
}

// levelKey is the key of a level in a context.
type levelKey struct{}

// WithLevel returns a context that sets the level of queries and of read-only transactions of database/sql.
func WithLevel(ctx context.Context, level Level) context.Context {
	return context.WithValue(ctx, levelKey{}, level)
}

// levelOf returns the level set by WithLevel, or an empty level.
func levelOf(ctx context.Context) Level {
	level, _ := ctx.Value(levelKey{}).(Level)
	return level
}
