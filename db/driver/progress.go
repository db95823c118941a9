package driver

import (
	"cmp"
	"context"

	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// Progress describes a request that has been running for a long time.
type Progress struct {
	// Stage says what the cluster is doing, in words for people.
	Stage string
	// Done is the work of the stage so far, and Total an estimate of all its work, or 0. Unit names what they count.
	Done, Total int64
	Unit        string
}

type progressKey struct{}

// WithProgress returns a context whose requests call report about once a second while the cluster works on them: for heavy
// writes, statements of transactions, commits, an administrator's checks of the database, and the command verify. report
// runs on the goroutine that waits for the answer, and must not use the connection.
func WithProgress(ctx context.Context, report func(Progress)) context.Context {
	return context.WithValue(ctx, progressKey{}, report)
}

// watchProgress asks for the progress of a request if its context has a receiver.
func (c *Conn) watchProgress(ctx context.Context, request *sqlpb.ClientFrame) {
	c.report, _ = ctx.Value(progressKey{}).(func(Progress))
	request.Progress = c.report != nil
}

// reportProgress passes the progress of the current request to its receiver.
func (c *Conn) reportProgress(p *sqlpb.Progress) {
	if c.report != nil && p.Id == c.request {
		c.report(Progress{Stage: p.Stage, Done: p.Done, Total: p.Total, Unit: p.Unit})
	}
}

// waitMs returns the limit for the waits of a request without a deadline in milliseconds, or 0.
func (c *Conn) waitMs(ctx context.Context) uint32 {
	if _, has := ctx.Deadline(); has {
		return 0
	}
	wait := cmp.Or(c.connector.config.Timeout, c.connector.config.WaitTimeout)
	if wait == 0 && c.busyTimeout > DefaultBusyTimeout { // a shorter wait for a commit would make its outcome unknown
		wait = max(c.busyTimeout-c.queued, DefaultBusyTimeout)
	}
	return milliseconds(wait)
}
