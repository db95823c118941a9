package model

import (
	"context"
	"sync/atomic"
)

// Job accompanies reads and trials that may take long.
type Job struct {
	// Unlimited lifts sql.reader_timeout. The context still ends the work.
	Unlimited bool
	// Brief makes a trial end early if the write is long, so that all nodes can rehearse it instead.
	Brief bool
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

// JobOf returns the job of a context, or nil.
func JobOf(ctx context.Context) *Job {
	job, _ := ctx.Value(jobKey{}).(*Job)
	return job
}

// IsUnlimited reports whether the job of a context lifts sql.reader_timeout.
func IsUnlimited(ctx context.Context) bool {
	job := JobOf(ctx)
	return job != nil && job.Unlimited
}

// SetQueued sets Queued of a job that may be nil.
func SetQueued(j *Job, is bool) {
	if j != nil {
		j.Queued.Store(is)
	}
}

// AddSteps adds to Steps of a job that may be nil.
func AddSteps(j *Job, steps int64) {
	if j != nil {
		j.Steps.Add(steps)
	}
}
