package db

import (
	"context"
	"errors"
	"sync"
	"time"
)

// The goroutine that has read a request executes it, and keeps its turn to read the session's stream meanwhile. Most requests
// end within milliseconds, also writes, and waking another goroutine or starting a timer for each of them would waste
// processor time. A node therefore has one timer, which ends the turns of requests that take long and starts the timers of
// their deadlines. Until then it does not notice a Cancel or a disconnection.

const (
	// handoverInterval is the time between two checks of the running requests. A turn ends at the second check.
	handoverInterval = 20 * time.Millisecond
	// nearDeadline is the timeout up to which the timer of a request starts immediately.
	nearDeadline = 10 * handoverInterval
)

// readTurn identifies one of the two goroutines of a session.
type readTurn struct {
	// end is called when the turn ends during a request. It must not block.
	end func()
}

// handovers ends the turns of goroutines that execute long requests. The zero value is ready for use.
type handovers struct {
	mu sync.Mutex // guards the fields below
	// running contains the turns with a running request. The value reports whether a check has seen the request.
	running map[*readTurn]bool
	// due reports whether a check is scheduled. It is true if running is not empty. An idle node has no checks.
	due bool
}

// begin is called before a request by the goroutine that has the turn. It must call end after the request.
func (h *handovers) begin(t *readTurn) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.running == nil {
		h.running = make(map[*readTurn]bool)
	}
	h.running[t] = false
	if !h.due {
		h.due = true
		time.AfterFunc(handoverInterval, h.check)
	}
}

// end reports whether the goroutine still has the turn.
func (h *handovers) end(t *readTurn) (hasTurn bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	_, hasTurn = h.running[t]
	delete(h.running, t)
	return hasTurn
}

// check ends the turns whose requests were running at the previous check.
func (h *handovers) check() {
	h.mu.Lock()
	defer h.mu.Unlock()
	for t, seen := range h.running {
		if seen {
			delete(h.running, t)
			t.end()
		} else {
			h.running[t] = true
		}
	}
	if h.due = len(h.running) > 0; h.due {
		time.AfterFunc(handoverInterval, h.check)
	}
}

// requestContext provides the contexts of a session's requests. Requests share one context until it is cancelled, so the end of a
// request does not end its context. The zero value is ready for use. Its methods must not be called concurrently.
type requestContext struct {
	ctx    context.Context
	cancel context.CancelCauseFunc
	// deadline is that of the running request, or zero. timer cancels ctx then. It is nil before startTimer.
	deadline time.Time
	timer    *time.Timer
}

// begin returns the context of a request that begins now. A timeout of 0 sets no deadline. parent must always be the same.
func (r *requestContext) begin(parent context.Context, now time.Time, timeout time.Duration) context.Context {
	if r.ctx == nil || r.ctx.Err() != nil {
		r.ctx, r.cancel = context.WithCancelCause(parent)
	}
	if timeout == 0 {
		return r.ctx
	}
	if r.deadline = now.Add(timeout); timeout <= nearDeadline {
		r.startTimer()
	}
	return &withDeadline{r.ctx, r.deadline}
}

// startTimer makes the context of the running request end at its deadline.
func (r *requestContext) startTimer() {
	if cancel := r.cancel; r.timer == nil && !r.deadline.IsZero() {
		r.timer = time.AfterFunc(time.Until(r.deadline), func() { cancel(context.DeadlineExceeded) })
	}
}

// end is called after a request.
func (r *requestContext) end() {
	if r.timer != nil && !r.timer.Stop() {
		r.cancel(context.DeadlineExceeded) // the function of the timer may run after the next request has begun
	}
	r.deadline, r.timer = time.Time{}, nil
}

// withDeadline is a context that its owner cancels at a deadline. Contexts that are derived from it report
// [context.DeadlineExceeded] only as their cause.
type withDeadline struct {
	context.Context
	deadline time.Time
}

// Deadline implements [context.Context].
func (c *withDeadline) Deadline() (time.Time, bool) { return c.deadline, true }

// Err implements [context.Context].
func (c *withDeadline) Err() error {
	err := c.Context.Err()
	if err != nil && errors.Is(context.Cause(c.Context), context.DeadlineExceeded) {
		return context.DeadlineExceeded
	}
	return err
}
