package driver

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"time"

	"github.com/rsqld/rsqld/db/driver/internal/txstate"
	"github.com/rsqld/rsqld/db/sqltext"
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
	options txstate.Options
	values  *sqlpb.SessionValues // before the transaction
	entries []journalEntry
	bytes   int
	// repeats is set while the transaction can be repeated after a loss.
	repeats bool
	// lacksReads is set if entries lacks a read of a lazy transaction.
	lacksReads bool

	// hasQueued is set once the transaction has waited for its turn, which is nil if it has not come. idle ends the
	// turn of a transaction without requests.
	hasQueued bool
	turn      *turn
	idle      *time.Timer
	// immediate is the number of an immediate transaction among those of its Connector.
	immediate uint64
}

// journalEntry is a request and the hash of its answer.
type journalEntry struct {
	request packedRequest
	answer  [sha256.Size]byte
	// onSnapshot is set for a request of a read-only transaction.
	onSnapshot bool
}

// beginRecorded begins a transaction of the program, with a journal if it needs one.
func (c *Conn) beginRecorded(ctx context.Context, o txstate.Options) error {
	begin, repeats := func() error { return c.begin(ctx, o) }, c.connector.config.RepeatTransactions
	if c.tx.Exists() || !repeats && !o.Lazy {
		return c.outlast(ctx, begin)
	}
	o.Level = cmp.Or(o.Level, string(c.level))
	j := &journal{conn: c, options: o, values: c.values, repeats: repeats}
	defer j.rest()
	if !o.Immediate {
		return c.outlast(ctx, begin)
	}
	err := c.outlast(ctx, func() error {
		j.awaitTurn(ctx, true)
		return begin()
	})
	if err == nil && j.keepsLock() {
		// Only repeat may begin it again, because it checks the number.
		j.immediate = c.connector.writers.immediates.Add(1)
		c.tx.Use()
	}
	return err
}

// keepsLock reports whether the transaction is known to be exclusive. One of the cluster's default kind is not.
func (j *journal) keepsLock() bool {
	o := j.options
	return !o.ReadOnly && (o.Exclusive || o.Immediate) && !(o.IsAdaptable() && j.conn.connector.writers.adapts.Load())
}

// awaitTurn waits for the other writers of the Connector before a request takes the write lock for the transaction.
func (j *journal) awaitTurn(ctx context.Context, writes bool) {
	c := j.conn
	if j.hasQueued || !c.connector.config.RepeatTransactions || !j.keepsLock() {
		return
	}
	var timeout time.Duration
	if writes || c.connector.writers.hasWritten.Load() {
		timeout = c.lockTimeout()
	}
	j.turn, j.hasQueued = c.awaitTurn(ctx, false, timeout), true
}

// rest ends a call of the program.
func (j *journal) rest() {
	if !j.conn.tx.Works() {
		j.end()
		return
	}
	j.conn.journal, j.conn.queued = j, 0
	if !j.keepsLock() { // it has taken its turn before the setting was known
		j.turn.leave()
	}
	j.joinHolders()
	if turn, holding := j.turn, j.conn.holding; turn != nil || holding != nil {
		j.idle = time.AfterFunc(idleTurn, func() {
			turn.leave()
			holding.leave()
		})
	}
}

// wake keeps the turn during a call of the program.
func (j *journal) wake() {
	if j.idle != nil {
		j.idle.Stop()
	}
}

// yield releases the turns.
func (j *journal) yield() {
	j.wake()
	j.turn.leave()
	j.conn.holding.leave()
	j.turn, j.hasQueued, j.conn.holding = nil, false, nil
}

// end removes the journal from its Conn. j may be nil.
func (j *journal) end() {
	if j != nil {
		j.yield()
		j.conn.journal, j.conn.queued = nil, 0
	}
}

// stopRepeating makes a loss final. A lazy transaction still needs its journal for its first write. j may be nil.
func (j *journal) stopRepeating() {
	if j != nil && j.options.Lazy {
		j.repeats = false
	} else {
		j.end()
	}
}

// execute executes a request in the transaction, and records it.
func (j *journal) execute(ctx context.Context, request packedRequest) (*Results, error) {
	if j.options.Lazy {
		return j.executeLazily(ctx, request)
	}
	takesLock := !j.hasQueued && len(j.entries) == 0 // with the lock, it would wait for writers that wait for it
	if takesLock {
		j.awaitTurn(ctx, request.needsLock())
	}
	results, whole, err := j.send(ctx, request)
	if takesLock && (errors.Is(err, ErrBusy) || IsOutage(err)) {
		j.yield()
	}
	j.record(request, results, whole, err)
	if takesLock && j.conn.journal != nil { // the first entry makes it one of the lockHolders
		j.wake()
		j.rest()
	}
	return results, err
}

// send is receive in a transaction that is repeated if it is lost.
func (j *journal) send(ctx context.Context, request packedRequest) (results *Results, whole bool, err error) {
	err = j.keep(ctx, func() (err error) {
		results, whole, err = j.receive(ctx, request)
		return err
	})
	return results, whole, err
}

// record adds a request and its answer.
func (j *journal) record(request packedRequest, results *Results, whole bool, err error) {
	if wasRefused(err) {
		return
	}
	for _, s := range request.statements {
		j.bytes += s.SizeVT()
	}
	fits := whole && j.bytes <= maxJournalBytes && !isAccident(err) && (results == nil || !isAccident(results.failure))
	if fits || !request.reads { // a lazy transaction needs its savepoints and pragmas in any case
		entry := journalEntry{request: request, onSnapshot: j.options.ReadOnly}
		entry.answer = entry.hash(results, err)
		j.entries = append(j.entries, entry)
	}
	j.lacksReads = j.lacksReads || !fits
	if !fits || !j.repeats {
		j.stopRepeating()
	}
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
	c, before := j.conn, j.conn.tx
	c.journal = nil // the calls below are not recorded
	j.wake()
	defer j.rest()
	if !j.repeats {
		return f()
	}
	var err error    // of the last call of f, which the program receives in place of that of a repetition
	var failed error // of the last repetition
	_ = j.persist(ctx, func() error {
		if err != nil {
			lost, values := c.tx, c.values
			if failed = j.repeat(ctx); failed != nil {
				c.closeStream()
				c.tx.Restore(lost)
				if c.values = values; lost.Works() && !lost.IsUnused() {
					c.tx.Fail(err)
				}
				return failed
			}
			c.tx.Replace(before)
		}
		err = f()
		return err
	})
	if report := c.connector.config.RepeatFailed; failed != nil && report != nil {
		report(failed)
	}
	return err
}

// persist calls attempt again after a loss: maxRepetitions times, and as long as the session waits during an outage.
func (j *journal) persist(ctx context.Context, attempt func() error) error {
	for left, begun := maxRepetitions, time.Now(); ; left-- {
		err := attempt()
		again := left > 0 && isLoss(err) || IsOutage(err) && j.conn.pauseInOutage(ctx, begun)
		if !again || ctx.Err() != nil {
			return err
		}
		j.conn.closeStream() // a node that still has the transaction rolls it back
	}
}

// repeat replaces the lost transaction by a new one with the same requests. It returns an error unless all answers are
// equal.
func (j *journal) repeat(ctx context.Context) error {
	if err := j.beginAgain(ctx); err != nil {
		return err
	}
	if j.options.Immediate && j.keepsLock() {
		// Programs use BEGIN IMMEDIATE as a mutex. If another one has begun meanwhile, only that may commit.
		if j.immediate != j.conn.connector.writers.immediates.Load() {
			return errDiffers
		}
		j.conn.tx.Use()
	}
	for _, entry := range j.entries {
		if err := j.replay(ctx, entry); err != nil {
			return err
		}
	}
	return nil
}

// beginAgain begins a transaction to replace one that has ended at its node.
func (j *journal) beginAgain(ctx context.Context) error {
	j.conn.tx.End()
	j.conn.values = j.values
	return j.conn.begin(ctx, j.options)
}

// replay executes a request again. It returns errDiffers if it has another answer.
func (j *journal) replay(ctx context.Context, entry journalEntry) error {
	results, whole, err := j.receive(ctx, entry.request)
	switch {
	case IsOutage(err), wasRefused(err), isAccident(err):
		return err
	case !whole:
		return cmp.Or(results.Close(), errDiffers)
	case entry.hash(results, err) != entry.answer || !j.conn.tx.Works():
		return errDiffers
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

// hash returns a hash of all that a program can see of a request, except log indexes. The results must be unread.
func (e *journalEntry) hash(results *Results, err error) (sum [sha256.Size]byte) {
	// The rows of EXPLAIN contain counters and addresses of one SQLite connection, and no data.
	explains := e.request.single && sqltext.First(e.request.statements[0].Sql).Is("explain")
	h := sha256.New()
	if results != nil {
		for _, frame := range results.queue {
			for _, column := range frame.GetColumns().GetColumns() {
				fmt.Fprintf(h, "column %q %q\n", column.Name, column.DeclaredType)
			}
			if rows := frame.GetRows(); rows != nil && !explains {
				fmt.Fprintf(h, "rows %d %d\n", rows.Count, len(rows.Packed))
				h.Write(rows.Packed)
			}
			if done := frame.GetDone(); done != nil && !e.onSnapshot { // only with the lock is a savepoint a write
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
