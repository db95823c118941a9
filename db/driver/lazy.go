package driver

import (
	"cmp"
	"context"
	"errors"

	"github.com/rsqld/rsqld/db/driver/internal/txstate"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// For the nodes, a transaction with TxLockLazy is a read-only one, followed by an exclusive one from its first write
// on. The second takes the place of the first if all that the program has read is still true.

// executeLazily executes a request of a lazy transaction that has not written.
func (j *journal) executeLazily(ctx context.Context, request packedRequest) (*Results, error) {
	if !request.needsLock() {
		if err := j.takeSnapshot(ctx); err != nil {
			return nil, err
		}
		results, whole, err := j.send(ctx, request)
		// Only the node knows whether a statement such as a PRAGMA writes.
		if request.reads || !isRefusedWrite(results, err) {
			j.record(request, results, whole, err)
			return results, err
		}
	}
	if j.options.ReadOnly {
		if err := j.upgrade(ctx); err != nil {
			return nil, err
		}
	}
	j.options.Lazy = false
	return j.execute(ctx, request)
}

// isRefusedWrite reports whether a request has failed because its transaction is read-only.
func isRefusedWrite(results *Results, err error) bool {
	if results != nil {
		err = results.failure
	}
	failed, is := err.(*Error)
	return is && failed.Class == ClassDenied && failed.Code == codeReadOnly
}

// takeSnapshot begins the read-only transaction, unless it has begun.
func (j *journal) takeSnapshot(ctx context.Context) error {
	if j.options.ReadOnly {
		return nil
	}
	c, unsent, o := j.conn, j.conn.tx, j.options
	c.tx.End()
	o.ReadOnly = true
	if err := c.begin(ctx, o); err != nil {
		c.tx.Restore(unsent)
		return err
	}
	j.options = o
	return nil
}

// upgrade replaces the read-only transaction by an exclusive one. After an error, the transaction has failed.
func (j *journal) upgrade(ctx context.Context) error {
	c, reading := j.conn, j.conn.tx
	c.streaming.buffer() // the program may write while it reads rows
	c.journal, j.options.ReadOnly = nil, false
	err := c.Rollback(ctx)
	if err == nil {
		j.awaitTurn(ctx, true)
		err = j.persist(ctx, func() error { return j.validate(ctx, reading.Snapshot()) })
	}
	if err == nil {
		c.journal = j
		c.tx.Replace(reading)
		return nil
	}
	j.end()
	c.closeStream()
	c.tx.Restore(reading)
	c.tx.Use()
	c.tx.Fail(c.upgradeError(err))
	return c.tx.Cause()
}

// validate begins the exclusive transaction. It returns errDiffers unless the earlier results are true in it.
func (j *journal) validate(ctx context.Context, snapshot uint64) error {
	c := j.conn
	if err := j.beginAgain(ctx); err != nil {
		return err
	}
	isProven := !j.lacksReads
	for _, entry := range j.entries {
		if !isProven && entry.request.reads {
			continue
		}
		if err := j.replay(ctx, entry); errors.Is(err, errDiffers) && c.tx.Works() {
			isProven = false
		} else if err != nil {
			return err
		}
	}
	if isProven {
		return nil
	}
	// A result may also differ because it has the time or a random number. It is still true if nobody has written.
	last, err := c.lastEntry(ctx)
	if err == nil && last != snapshot {
		return errDiffers
	}
	return err
}

// lastEntry takes the write lock for the open transaction, and returns the index of the last entry of its database.
func (c *Conn) lastEntry(ctx context.Context) (uint64, error) {
	// At this level, a result that no snapshot can reproduce waits for the commits of earlier transactions.
	results, err := c.executePacked(ctx, packedRequest{
		statements: []*sqlpb.Statement{{Sql: "SELECT random()"}}, level: LevelLinearizable,
		single: true, reads: true,
	})
	if err != nil {
		return 0, err
	}
	if err := results.discard(); err != nil {
		return 0, err
	}
	// Only a snapshot has an index that the writes of other databases do not change.
	reader := &Conn{connector: c.connector, database: c.database}
	err = reader.begin(ctx, txstate.Options{ReadOnly: true, Level: string(LevelLinearizable), Brief: true})
	return reader.tx.Snapshot(), cmp.Or(err, reader.Close())
}

// upgradeError returns the error of a lazy transaction that cannot become an exclusive one.
func (c *Conn) upgradeError(err error) *Error {
	if errors.Is(err, errDiffers) {
		return &Error{Class: ClassBusy, Code: codeBusy, ExtendedCode: codeBusySnapshot, Retry: RetryTransaction,
			Offset: -1, Message: "database is locked: another writer has changed the database since this transaction " +
				"has read it: run the whole transaction again"}
	}
	if failed, is := c.commitError(err).(*Error); is {
		return failed
	}
	return lostTransaction(c.name(), err)
}
