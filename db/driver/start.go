package driver

import (
	"cmp"
	"context"
	"fmt"
)

// A node in this process may start long before the others, with rows that are older than those of its cluster. Until it
// has caught up once, requests wait for Config.AwaitStart: before they run, unless their level is local, and after
// a refusal for lack of a quorum.

// isStarting reports whether Config.AwaitStart has yet to succeed.
func (c *Connector) isStarting() bool { return c.config.AwaitStart != nil && !c.started.Load() }

// awaitStart waits for Config.AwaitStart. Its error matches both ErrNoQuorum and the error of the context.
func (c *Connector) awaitStart(ctx context.Context) error {
	_, hasDeadline := ctx.Deadline()
	if timeout := cmp.Or(c.config.Timeout, c.config.WaitTimeout); timeout > 0 && !hasDeadline {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, timeout)
		defer cancel()
	}
	if err := c.config.AwaitStart(ctx); err != nil {
		message := fmt.Sprintf("the node has not caught up with its cluster since its start: %v", err)
		if ctx.Err() != nil { // otherwise the node has stopped
			message += "; start a majority of the voters, or read at level local"
		}
		return &Error{
			Class: ClassNoQuorum, Code: codeBusy, ExtendedCode: codeBusy, Retry: RetrySame, Offset: -1, cause: err,
			Message: message,
		}
	}
	c.started.Store(true)
	return nil
}

// awaitLevel waits until the node has started, unless a request may read old rows. An empty level is that of the
// session.
func (c *Conn) awaitLevel(ctx context.Context, level Level) error {
	if !c.connector.isStarting() || cmp.Or(level, c.level, c.connector.config.Level) == LevelLocal {
		return nil
	}
	return c.connector.awaitStart(ctx)
}
