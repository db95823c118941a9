package driver

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"
)

// maxOutagePause bounds the pause between two attempts during an outage.
const maxOutagePause = 250 * time.Millisecond

// IsOutage reports whether a request or a transaction has failed because it lacked a node, a leader or a quorum, and
// certainly has no effect. It may succeed later. An unknown outcome is never an outage.
func IsOutage(err error) bool {
	for ; err != nil; err = errors.Unwrap(err) { // the outermost error decides: the others are only its causes
		switch e := err.(type) {
		case *Error:
			passing := []Class{ClassNoQuorum, ClassShuttingDown, ClassStale, ClassSession}
			return e.Retry != RetryNever && slices.Contains(passing, e.Class)
		case *unreachableError:
			return !errors.Is(e, ErrDenied) && !errors.Is(e, ErrProtocol) && !errors.Is(e, ErrClosed)
		}
	}
	return false
}

// wasRefused reports whether nothing of a request was executed, so that it may be sent again.
func wasRefused(err error) bool {
	failed, is := err.(*Error)
	return is && failed.Retry == RetrySame || !is && errors.Is(err, ErrUnreachable)
}

// OpenWaiting is Open for a session that treats an outage (see [IsOutage]) as SQLite treats a locked file: the opening
// and each later call wait for its end, up to the busy timeout. busyTimeout is passed to [Conn.SetBusyTimeout].
func (c *Connector) OpenWaiting(ctx context.Context, busyTimeout time.Duration) (*Conn, error) {
	conn := &Conn{connector: c, waits: true}
	conn.SetBusyTimeout(busyTimeout)
	return conn.open(ctx)
}

// TryWaiting returns a session like that of OpenWaiting, after one attempt to open it. It also returns the session
// together with an error: its first request then connects. The caller must close it in any case.
func (c *Connector) TryWaiting(ctx context.Context, busyTimeout time.Duration) (*Conn, error) {
	conn := &Conn{connector: c}
	_, err := conn.open(ctx)
	conn.waits = true
	conn.SetBusyTimeout(busyTimeout)
	return conn, err
}

// lockTimeout returns how long a transaction waits for other writers.
func (c *Conn) lockTimeout() time.Duration {
	return cmp.Or(c.busyTimeout, c.connector.config.BusyTimeout)
}

// outageTimeout returns how long a call waits for the end of an outage.
func (c *Conn) outageTimeout() time.Duration {
	if !c.waits {
		return 0
	}
	return c.lockTimeout()
}

// pauseInOutage waits before another attempt of a call that has begun at a time, and reports whether there is one.
func (c *Conn) pauseInOutage(ctx context.Context, begun time.Time) bool {
	waited := time.Since(begun)
	pause := min(NoQuorumPause+waited/10, maxOutagePause, c.outageTimeout()-waited)
	return pause > 0 && sleep(ctx, pause) == nil
}

// outlast repeats attempt while an outage prevents it, until outageTimeout has passed.
func (c *Conn) outlast(ctx context.Context, attempt func() error) error {
	if !c.waits {
		return attempt()
	}
	for begun := time.Now(); ; {
		err := attempt()
		if !IsOutage(err) || !wasRefused(err) || c.tx.Exists() && !c.tx.Works() || !c.pauseInOutage(ctx, begun) {
			return err
		}
	}
}
