package engine

import (
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"time"

	"github.com/rsqld/rsqld/db/command/commandpb"
	"github.com/rsqld/rsqld/db/internal/share"
	"github.com/rsqld/rsqld/db/sqlite"
)

// maxTrials is the size of the pool of trials.
const maxTrials = 2

var (
	// ErrTrialTimeout ends a trial that runs longer than Engine.ReaderTimeout (sql.reader_timeout).
	ErrTrialTimeout = errors.New("the request ran longer than sql.reader_timeout allows: do it in smaller parts" + raiseReaderTimeout)
	// ErrTrialSpace ends a trial whose changes do not fit on the disk of this node.
	ErrTrialSpace = errors.New("no space for the changes of the request")
)

// Trial is the outcome of a script that was executed on a private view.
type Trial struct {
	// Result is the result that an entry with the script would have had when the trial began. It contains rows only if
	// it is Repeated.
	Result *Result
	// Budget is the budget for that entry: twice the amounts of the trial, and at least the settings sql.light_*.
	Budget *commandpb.Budget
	// Light reports whether the settings sql.light_* are enough.
	Light bool
	// Bytes is the size of the changed pages.
	Bytes int64
}

// Try executes a script on a private view of the database and discards its changes. Entries are applied meanwhile. The
// statements have the same restrictions and limits as those of an entry, but no budget.
//
// The trial ends with ctx, after Engine.ReaderTimeout (ErrTrialTimeout), or when its changes exceed the setting
// sql.max_bytes or the free disk space (ErrTrialSpace). Its memory and temporary files are limited as those of reads.
func (e *Engine) Try(ctx context.Context, c *commandpb.Command) (t *Trial, err error) {
	for {
		if t, err = e.try(ctx, c); !errors.Is(err, ErrSwitched) {
			return t, err
		}
	}
}

func (e *Engine) try(ctx context.Context, c *commandpb.Command) (t *Trial, err error) {
	if err := e.Quarantined(); err != nil {
		return nil, err
	}
	job, user := jobOf(ctx), share.UserOf(ctx)
	ctx, end := e.within(ctx)
	defer end()
	ctx = share.WithUser(WithJob(ctx, job), user) // within drops the values
	job.setQueued(true)
	if err := e.trials.Wait(ctx, user); err != nil {
		return nil, waitError(ctx, err)
	}
	defer e.trials.Free(user, 1)
	ctx, cancel := e.limitRead(ctx, ErrTrialTimeout)
	defer cancel()
	reader, err := e.readers.acquire(ctx)
	if err != nil {
		return nil, err
	}
	job.setQueued(false)
	err = e.readers.run(reader, func() error {
		err := reader.exclusively(func() (err error) {
			t, err = e.tryOn(ctx, reader.users.conn, c)
			return err
		})
		cause := context.Cause(ctx)
		if cause != nil && (err != nil || t.Result.Code == sqlite.CodeInterrupt) {
			err = fmt.Errorf("the request was interrupted: %w", cause)
		}
		return err
	})
	return t, err
}

// tryOn executes a script on a view of a reader's snapshot.
func (e *Engine) tryOn(ctx context.Context, snapshot *sqlite.Conn, c *commandpb.Command) (t *Trial, err error) {
	if err := execInternal(snapshot, "BEGIN"); err != nil {
		return nil, fmt.Errorf("taking a snapshot: %w", err)
	}
	defer func() { err = errors.Join(err, execInternal(snapshot, "ROLLBACK")) }()
	limit, fullErr := e.trialRoom()
	file, err := os.CreateTemp(e.tempDir(), spoolPattern)
	if err != nil {
		return nil, fmt.Errorf("trying a request: %w", err)
	}
	defer func() { err = errors.Join(err, file.Close(), os.Remove(file.Name())) }()
	view, err := sqlite.NewView(snapshot, file, limit)
	if err != nil {
		return nil, fmt.Errorf("taking a snapshot: %w", err)
	}
	defer view.Close()
	w := &writer{clock: sqlite.NewClock(), member: &e.membership, wrote: func(int64) {}, countsRows: true}
	if err := w.open(file.Name(), e.tempOf(share.UserOf(ctx)).limited(sqlite.ViewOptions(w.clock, view))); err != nil {
		return nil, err
	}
	t, err = e.runTrial(ctx, w, c)
	if err == nil && errors.Is(t.Result.Err, ErrTempSpace) {
		err = t.Result.Err // a limit of this node, which an entry does not have
	}
	var fromSQLite *sqlite.Error
	if errors.As(err, &fromSQLite) && fromSQLite.Limit != nil {
		err = fromSQLite.Limit
	} else if errors.Is(view.Err(), sqlite.ErrViewFull) {
		err = fullErr
	} else if Full(view.Err()) || Full(err) && !errors.Is(err, ErrTempSpace) {
		err = ErrTrialSpace
	}
	if err == nil {
		t.Bytes = view.Written()
	}
	return t, errors.Join(err, w.close())
}

// entrySpare is the disk space that a heavy entry leaves free for the log.
const entrySpare = 4 << 20

// trialRoom returns the maximum size of the pages that a trial may change, and the error for a larger one. The entry
// writes its pages twice, to the write-ahead log and to the database file.
func (e *Engine) trialRoom() (limit int64, full error) {
	limit = e.committed.Load().limits.maxBytes
	full = &LimitError{SettingMaxBytes, limit, "bytes of changed pages in one entry"}
	if free, err := e.freeSpace(e.config.Dir); err == nil && free < 2*limit+entrySpare {
		limit = max(free-entrySpare, free/4) / 2 // a DELETE must be possible on a nearly full disk
		full = fmt.Errorf("%w: %d MiB are free in %s, of which %d are reserved (limit disk.reserve)",
			ErrTrialSpace, free>>20, e.config.Dir, e.config.Reserve>>20)
	}
	return limit, full
}

// runTrial executes a script with the writer of a view. Like a read, it takes turns, so that one core remains for the
// applier.
func (e *Engine) runTrial(ctx context.Context, w *writer, c *commandpb.Command) (*Trial, error) {
	user := share.UserOf(ctx)
	if err := e.readers.step(ctx, user); err != nil {
		return nil, err
	}
	defer e.readers.stepped(user)
	since, job := time.Now(), jobOf(ctx)
	w.conn.SetProgress(stepsPerCount, func() bool {
		job.add(stepsPerCount)
		if time.Since(since) > sliceTime {
			e.readers.yield(user)
			since = time.Now()
		}
		return w.conn.TopLevel() && w.meter.tick()
	})
	defer interruptOnDone(ctx, w.conn.Interrupt)()
	if err := w.begin(); err != nil {
		return nil, err
	}
	w.state.passEntry(decodedEntry{command: c, age: e.nodeAge(c.Time)})
	index := w.state.base.Applied.Index
	if r, err := w.recall(index, c); r != nil || err != nil {
		return &Trial{Result: r}, err
	}
	r, err := w.run(index, c, unlimited)
	if err == nil && doubtful(r.Err) {
		e.noteDamage(e.generation.Load(), r.Err)
		return nil, r.Err
	}
	if err != nil || r.Err != nil && !r.Partial {
		return &Trial{Result: r}, err
	}
	m := &w.meter
	light := !m.done.exceeds(m.limits.light) && m.operations <= lightOperations && w.conn.LargestBlock() <= m.lightValue()
	t := &Trial{Result: r, Light: light, Budget: m.done.enough(m.limits.light)}
	return t, w.conn.Flush()
}

// enough returns the budget for a script that has done so much in a trial. Rows may change before its entry is applied.
func (done budget) enough(least budget) *commandpb.Budget {
	return &commandpb.Budget{
		Steps: max(2*done.steps, least.steps), Rows: max(2*done.rows, least.rows), Bytes: max(2*done.bytes, least.bytes),
	}
}

// UnlimitedBudget returns a budget for an entry that is bounded only by the settings sql.max_*.
func UnlimitedBudget() *commandpb.Budget {
	return &commandpb.Budget{Steps: math.MaxInt64, Rows: math.MaxInt64, Bytes: math.MaxInt64}
}
