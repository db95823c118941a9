package driver

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"

	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// A transaction that has lost its node or its leader was rolled back. With Config.RepeatTransactions the driver begins it
// again and executes its requests again. If each has the same answer, the program has seen nothing but the results of the new
// transaction, which therefore takes the place of the old one.

const (
	// maxJournalBytes bounds the texts and arguments of a journal.
	maxJournalBytes = 16 << 20
	// maxJournalRows bounds the bytes of the rows of one request. They are received before the program reads the first one.
	maxJournalRows = 1 << 20
	// maxRepetitions bounds how often one call begins its transaction again. Each attempt waits for an election.
	maxRepetitions = 3
)

// errDiffers ends a repetition.
var errDiffers = errors.New("a request has another answer")

// journal contains the requests of the open transaction of a Conn.
type journal struct {
	conn    *Conn
	options TxOptions
	values  *sqlpb.SessionValues // before the transaction
	entries []journalEntry
	bytes   int
}

// journalEntry is a request and the hash of its answer.
type journalEntry struct {
	request packedRequest
	answer  [sha256.Size]byte
}

// beginRecorded begins a transaction of the program, with a journal if it may be repeated.
func (c *Conn) beginRecorded(ctx context.Context, o TxOptions) error {
	values := c.values
	err := c.begin(ctx, o)
	if err == nil && c.connector.config.RepeatTransactions {
		o.Level = cmp.Or(o.Level, c.level)
		c.journal = &journal{conn: c, options: o, values: values}
	}
	return err
}

// execute executes a request in the transaction, and records it.
func (j *journal) execute(ctx context.Context, request packedRequest) (results *Results, err error) {
	whole := false
	err = j.keep(ctx, func() (err error) {
		results, whole, err = j.receive(ctx, request)
		return err
	})
	if failed, is := errors.AsType[*Error](err); is && failed.Retry == RetrySame {
		return nil, err // nothing was executed
	}
	for _, s := range request.statements {
		j.bytes += s.SizeVT()
	}
	j.entries = append(j.entries, journalEntry{request, hashAnswer(results, err)})
	if !whole || j.bytes > maxJournalBytes || isAccident(err) || results != nil && isAccident(results.failure) {
		j.conn.journal = nil
	}
	return results, err
}

// receive executes a request and receives its answer. whole is false if a part of it is still in the stream.
func (j *journal) receive(ctx context.Context, request packedRequest) (results *Results, whole bool, err error) {
	results, err = j.conn.executePacked(ctx, request)
	if err != nil {
		return nil, true, err
	}
	whole = results.prefetch(maxJournalRows)
	if isLoss(results.failure) {
		return nil, true, results.failure
	}
	return results, whole, nil
}

// keep calls f, which sends a request of the transaction or ends it. If the transaction is lost, keep repeats it and calls f
// again. If that is not possible, the error and the state of the Conn are those of the loss.
func (j *journal) keep(ctx context.Context, f func() error) error {
	c, savepoints := j.conn, j.conn.tx.savepoints
	c.journal = nil // the calls below are not recorded
	err := f()
	for left, failed := maxRepetitions, err; left > 0 && isLoss(failed) && ctx.Err() == nil; left-- {
		lost, values := c.tx, c.values
		if failed = j.repeat(ctx); failed == nil {
			c.tx.savepoints = savepoints
			err = f()
			failed = err
			continue
		}
		c.closeStream()
		if c.tx, c.values = lost, values; lost.state == TxOpen && lost.unused == nil {
			c.tx.state = TxFailed
			c.tx.cause, _ = errors.AsType[*Error](err)
		}
	}
	if c.tx.state == TxOpen {
		c.journal = j
	}
	return err
}

// repeat replaces the lost transaction by a new one with the same requests. It returns an error unless all answers are equal.
func (j *journal) repeat(ctx context.Context) error {
	c := j.conn
	c.closeStream() // a node that still has the transaction rolls it back
	c.tx, c.values = txStatus{}, j.values
	if err := c.begin(ctx, j.options); err != nil {
		return err
	}
	for _, entry := range j.entries {
		results, whole, err := j.receive(ctx, entry.request)
		switch {
		case isLoss(err):
			return err
		case !whole:
			results.abandon()
			return errDiffers
		case hashAnswer(results, err) != entry.answer || c.tx.state != TxOpen:
			return errDiffers
		}
	}
	return nil
}

// isLoss reports whether err means that a transaction has lost its node or its leader, and certainly has no effect.
func isLoss(err error) bool {
	failed, is := errors.AsType[*Error](err)
	return is && failed.Retry != RetryNever && (failed.Class == ClassNoQuorum || failed.Class == ClassShuttingDown)
}

// isAccident reports whether the error of a request depends on the moment, as that of a deadline does. Its repetition would have
// another answer, and might run for long.
func isAccident(err error) bool {
	failed, is := errors.AsType[*Error](err)
	return is && (failed.Class == ClassCancelled || failed.Class == ClassBusy)
}

// hashAnswer returns a hash of all that a program can see of a request, except log indexes. The results must be unread.
func hashAnswer(results *Results, err error) (sum [sha256.Size]byte) {
	h := sha256.New()
	if results != nil {
		for _, frame := range results.queue {
			for _, column := range frame.GetColumns().GetColumns() {
				fmt.Fprintf(h, "column %q %q\n", column.Name, column.DeclaredType)
			}
			if rows := frame.GetRows(); rows != nil {
				fmt.Fprintf(h, "rows %d %d\n", rows.Count, len(rows.Packed))
				h.Write(rows.Packed)
			}
			if done := frame.GetDone(); done != nil {
				fmt.Fprintf(h, "done %d %d %t\n", done.RowsAffected, done.LastInsertId, done.Wrote)
			}
		}
		err = results.failure
	}
	if err != nil {
		fmt.Fprintf(h, "error %q\n", err)
	}
	h.Sum(sum[:0])
	return sum
}
