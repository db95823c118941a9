package engine

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/rsqld/rsqld/db/internal/command/commandpb"
	"github.com/rsqld/rsqld/db/internal/engine/files"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/policy"
	"github.com/rsqld/rsqld/db/internal/engine/read"
	"github.com/rsqld/rsqld/db/internal/engine/writer"
	"github.com/rsqld/rsqld/db/internal/share"
	"github.com/rsqld/rsqld/db/internal/usage"
	"github.com/rsqld/rsqld/db/sqlite"
)

// maxTrials is the size of the pool of trials.
const maxTrials = 2

// Try executes a script on an overlay of the database and discards its changes. Entries are applied meanwhile. The
// statements have the same restrictions and limits as those of an entry, but no budget.
//
// The trial ends with ctx, after Engine.ReaderTimeout (ErrTrialTimeout), or when its changes exceed the setting
// sql.max_bytes or the free disk space (ErrTrialSpace). Its memory and temporary files are limited as those of reads.
func (e *Engine) Try(ctx context.Context, c *commandpb.Command) (t *writer.Trial, err error) {
	for {
		t, err = e.try(ctx, c)
		switch {
		case errors.Is(err, model.ErrSwitched):
		case !errors.Is(err, files.ErrTrialSpace):
			return t, err
		case !e.room.Widen():
			return t, fmt.Errorf("%w%s", err, e.disk.UsageClause())
		}
	}
}

func (e *Engine) try(ctx context.Context, c *commandpb.Command) (t *writer.Trial, err error) {
	if err := e.Quarantined(); err != nil {
		return nil, err
	}
	job, user, tracker := model.JobOf(ctx), share.UserOf(ctx), usage.Of(ctx)
	ctx, end := e.within(ctx)
	defer end()
	ctx = usage.With(share.WithUser(model.WithJob(ctx, job), user), tracker) // within drops the values
	model.SetQueued(job, true)
	if err := e.trials.Wait(ctx, user); err != nil {
		return nil, read.WaitError(ctx, err)
	}
	defer e.trials.Free(user, 1)
	ctx, cancel := e.reads.WithTimeout(ctx, ErrTrialTimeout)
	defer cancel()
	err = e.reads.WithReader(ctx, func(conn *sqlite.Conn) (err error) {
		model.SetQueued(job, false)
		t, err = e.tryOn(ctx, conn, c)
		if cause := context.Cause(ctx); cause != nil && (err != nil || t.Result.Code == sqlite.CodeInterrupt) {
			return fmt.Errorf("the request was interrupted: %w", cause)
		}
		return err
	})
	return t, err
}

// tryOn executes a script on an overlay of a reader's snapshot.
func (e *Engine) tryOn(ctx context.Context, snapshot *sqlite.Conn, c *commandpb.Command) (t *writer.Trial, err error) {
	if err := model.Exec(snapshot, "BEGIN"); err != nil {
		return nil, fmt.Errorf("taking a snapshot: %w", err)
	}
	defer func() { err = errors.Join(err, model.Exec(snapshot, "ROLLBACK")) }()
	limit, fullErr := e.room.TrialLimit(policy.OnlyDeletes(c))
	file, err := e.disk.CreateTemp()
	if err != nil {
		return nil, fmt.Errorf("trying a request: %w", err)
	}
	defer func() { err = errors.Join(err, file.Close(), os.Remove(file.Name())) }()
	overlay, err := sqlite.NewOverlay(snapshot, file, limit)
	if err != nil {
		return nil, fmt.Errorf("taking a snapshot: %w", err)
	}
	defer overlay.Close()
	clock := sqlite.NewClock()
	options := e.reads.TempOf(share.UserOf(ctx)).Limited(sqlite.OverlayOptions(clock, overlay))
	w, err := writer.Open(file.Name(), options, writer.Config{
		Database: e.id, Inherit: e.inherit, Clock: clock, CountsRows: true,
	})
	if err != nil {
		return nil, err
	}
	t, err = e.runTrial(ctx, w, c)
	if err == nil && errors.Is(t.Result.Err, files.ErrTempSpace) {
		err = t.Result.Err // a limit of this node, which an entry does not have
	}
	var fromSQLite *sqlite.Error
	if errors.As(err, &fromSQLite) && fromSQLite.Limit != nil {
		err = fromSQLite.Limit
	} else if errors.Is(overlay.Err(), sqlite.ErrOverlayFull) {
		err = fullErr
	} else if files.Full(overlay.Err()) || files.Full(err) && !errors.Is(err, files.ErrTempSpace) {
		err = files.ErrTrialSpace
	}
	if err == nil {
		t.Bytes = overlay.Written()
	}
	return t, errors.Join(err, w.Close())
}

// runTrial executes a script with the writer of an overlay. Like a read, it takes turns, so that one core remains for
// writes.
func (e *Engine) runTrial(ctx context.Context, w *writer.Writer, c *commandpb.Command) (*writer.Trial, error) {
	user := share.UserOf(ctx)
	if err := e.limits.BeginTurn(ctx, user); err != nil {
		return nil, err
	}
	defer e.limits.EndTurn(user)
	began, job, budget := time.Now(), model.JobOf(ctx), model.Unlimited
	if job != nil && job.Brief {
		brief, cancel := context.WithTimeoutCause(ctx, model.LongTime, model.ErrLong)
		defer cancel()
		ctx, budget = brief, w.State.Limits.Brief()
	}
	defer model.InterruptOnDone(ctx, w.Conn.Interrupt)()
	t, err := w.Try(c, budget, e.nodeAge(c.Time), func(steps int64) {
		model.AddSteps(job, steps)
		began = e.limits.Yield(user, began)
	})
	if context.Cause(ctx) == model.ErrLong || err == nil && errors.Is(t.Result.Err, model.ErrHeavy) {
		return nil, model.ErrLong
	}
	if err == nil && !t.Result.Repeated && model.Doubtful(t.Result.Err) {
		e.noteDamage(e.generation.Load(), t.Result.Err)
		return nil, t.Result.Err
	}
	return t, err
}

// ErrTrialTimeout ends a trial that runs longer than Engine.ReaderTimeout (sql.reader_timeout).
var ErrTrialTimeout = errors.New("the request ran longer than sql.reader_timeout allows: do it in smaller parts" +
	model.RaiseReaderTimeout)
