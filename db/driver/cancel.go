package driver

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// canceller sends a Cancel when the context of a request ends. If the node does not react, it closes the stream.
type canceller struct {
	unhook func() bool
	// unsent is held from start until sent, because a node ignores a Cancel that precedes its request.
	unsent sync.Mutex

	mu    sync.Mutex // guards what follows
	ctx   context.Context
	ended bool
	grace *time.Timer
}

// start watches ctx during an attempt. It first ends the watch of the previous attempt. The caller sends the
// request, and then calls sent.
func (k *canceller) start(ctx context.Context, c *Conn, id uint64) {
	k.end()
	k.unsent.Lock()
	k.mu.Lock()
	k.ctx, k.ended = ctx, false
	k.mu.Unlock()
	if s := c.stream; ctx.Done() != nil {
		k.unhook = context.AfterFunc(ctx, func() { k.cancel(c, s, id) })
	}
}

// sent permits the Cancel.
func (k *canceller) sent() { k.unsent.Unlock() }

// deadlineMargin is how long the driver waits for the answer after a deadline before it sends a Cancel. The node enforces the
// deadline itself, and its error contains what the request waited for.
const deadlineMargin = 100 * time.Millisecond

// deadlineGrace replaces CancelGrace after a deadline: the node has known it from the start, and the caller relies on it.
const deadlineGrace = 200 * time.Millisecond

func (k *canceller) cancel(c *Conn, s Stream, id uint64) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.ended || k.grace != nil {
		return
	}
	wait, grace := time.Duration(0), CancelGrace
	if errors.Is(k.ctx.Err(), context.DeadlineExceeded) {
		wait, grace = deadlineMargin, deadlineGrace
	}
	k.grace = time.AfterFunc(wait, func() { k.send(c, s, id, grace) })
}

func (k *canceller) send(c *Conn, s Stream, id uint64, grace time.Duration) {
	k.mu.Lock()
	if k.ended {
		k.mu.Unlock()
		return
	}
	k.grace = time.AfterFunc(grace, func() { s.Close() })
	k.mu.Unlock()
	k.unsent.Lock()
	defer k.unsent.Unlock()
	// The node ignores the Cancel if the request with this id has ended.
	if err := c.send(s, &sqlpb.ClientFrame{Frame: &sqlpb.ClientFrame_Cancel{Cancel: &sqlpb.Cancel{Id: id}}}); err != nil {
		s.Close()
	}
}

// end stops watching, when the last frame was received or the stream is lost.
func (k *canceller) end() {
	if k.unhook != nil {
		k.unhook()
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	k.ended = true
	if k.grace != nil {
		k.grace.Stop()
		k.grace = nil
	}
}

// cause returns why the watched context ended, or nil if it has not ended.
func (k *canceller) cause() error {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.ctx == nil {
		return nil
	}
	return causeOf(k.ctx)
}

// causeOf returns why ctx ended, or nil if it has not ended. A deadline that has passed counts even before ctx ends,
// because the node may have enforced it.
func causeOf(ctx context.Context) error {
	if ctx.Err() == nil && isPastDeadline(ctx) {
		return context.DeadlineExceeded
	}
	return context.Cause(ctx)
}

func isPastDeadline(ctx context.Context) bool {
	deadline, has := ctx.Deadline()
	return has && !time.Now().Before(deadline)
}

// now cancels the request although its context has not ended.
func (k *canceller) now(r *call) {
	if s := r.conn.stream; s != nil {
		k.cancel(r.conn, s, r.id)
	}
}
