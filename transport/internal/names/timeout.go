package names

import (
	"context"
	"sync"
	"time"
)

// WithTimeout is like context.WithTimeout, but does not count the time in which [Dial] waits for a lookup. The context reports
// only the deadline of its parent, because its own one can move.
func WithTimeout(parent context.Context, d time.Duration) (context.Context, context.CancelFunc) {
	t := &timeout{Context: parent, done: make(chan struct{}), left: d, since: time.Now()}
	t.timer = time.AfterFunc(d, func() { t.end(context.DeadlineExceeded) })
	if err := parent.Err(); err != nil {
		t.end(err)
	}
	unhook := context.AfterFunc(parent, func() { t.end(parent.Err()) })
	return t, func() {
		unhook()
		t.timer.Stop()
		t.end(context.Canceled)
	}
}

// Bounded reports whether ctx has a deadline or a limit of WithTimeout.
func Bounded(ctx context.Context) bool {
	_, has := ctx.Deadline()
	return has || timeoutOf(ctx) != nil
}

// timeout is a context whose timer can be suspended.
type timeout struct {
	context.Context
	done  chan struct{}
	timer *time.Timer

	mu      sync.Mutex // guards the fields below
	err     error
	lookups int           // that are awaited; the timer runs only without any
	left    time.Duration // as of since
	since   time.Time
}

type timeoutKey struct{}

// timeoutOf returns the innermost timeout of ctx, or nil.
func timeoutOf(ctx context.Context) *timeout {
	t, _ := ctx.Value(timeoutKey{}).(*timeout)
	return t
}

func (t *timeout) Done() <-chan struct{} { return t.done }

func (t *timeout) Err() error {
	if err := t.Context.Err(); err != nil {
		t.end(err)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.err
}

func (t *timeout) Value(key any) any {
	if key == (timeoutKey{}) {
		return t
	}
	return t.Context.Value(key)
}

func (t *timeout) end(err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.err == nil {
		t.err = err
		close(t.done)
	}
}

// suspend stops all timeouts of ctx until resume is called.
func suspend(ctx context.Context) (resume func()) {
	t := timeoutOf(ctx)
	if t == nil {
		return func() {}
	}
	resumeOuter := suspend(t.Context)
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.lookups++; t.lookups == 1 {
		t.timer.Stop()
		t.left -= time.Since(t.since)
	}
	return func() {
		resumeOuter()
		t.mu.Lock()
		defer t.mu.Unlock()
		if t.lookups--; t.lookups == 0 && t.err == nil {
			t.since = time.Now()
			t.timer.Reset(t.left)
		}
	}
}
