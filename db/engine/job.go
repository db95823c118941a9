package engine

import (
	"context"
	"sync/atomic"
	"time"
)

// Job accompanies reads and trials that may take long.
type Job struct {
	// Unlimited lifts sql.reader_timeout. The context still ends the work.
	Unlimited bool
	// Steps counts the steps of SQLite's virtual machine while the work runs.
	Steps atomic.Int64
	// Queued reports that a trial waits for its place or its reader.
	Queued atomic.Bool
}

type jobKey struct{}

// WithJob returns a context whose reads and trials belong to a job.
func WithJob(ctx context.Context, job *Job) context.Context {
	return context.WithValue(ctx, jobKey{}, job)
}

// jobOf returns the job of a context, or nil.
func jobOf(ctx context.Context) *Job {
	job, _ := ctx.Value(jobKey{}).(*Job)
	return job
}

func (j *Job) unlimited() bool { return j != nil && j.Unlimited }

func (j *Job) setQueued(is bool) {
	if j != nil {
		j.Queued.Store(is)
	}
}

func (j *Job) add(steps int64) {
	if j != nil {
		j.Steps.Add(steps)
	}
}

// limitRead returns a context that ends with ctx, and with the cause exceeded after sql.reader_timeout unless its job is
// unlimited.
func (e *Engine) limitRead(ctx context.Context, exceeded error) (context.Context, context.CancelFunc) {
	if jobOf(ctx).unlimited() {
		e.unlimitedReads.Add(1)
		return ctx, func() { e.unlimitedReads.Add(-1) }
	}
	limit := e.ReaderTimeout()
	if deadline, ok := ctx.Deadline(); ok && time.Until(deadline) <= limit {
		if e.set == nil || !e.set.HasSeveral() {
			return ctx, func() {}
		}
		// Long entries postpone a default deadline, and context.WithTimeout would rely on it.
		ctx, cancel := context.WithCancelCause(ctx)
		timer := time.AfterFunc(limit, func() { cancel(exceeded) })
		return ctx, func() {
			timer.Stop()
			cancel(nil)
		}
	}
	return context.WithTimeoutCause(ctx, limit, exceeded)
}
