package task

import (
	"context"
	"slices"
	"sync"
	"time"
)

// recheck is the longest time by which an expired deadline is postponed before the conditions are checked again.
const recheck = time.Second

// patience is a context with a deadline that Extend can postpone.
type patience struct {
	context.Context
	cancel context.CancelCauseFunc
	began  time.Time
	length time.Duration

	mu       sync.Mutex // guards the fields below
	timer    *time.Timer
	deadline time.Time
	// conditions contains the function of each Extend that has not ended. overdue reports that one of them has postponed the deadline.
	conditions []*func() bool
	overdue    bool
	// excuses is the function of Excuse, or nil.
	excuses func(age time.Duration) bool
}

type patienceKey struct{}

// WithPatience is context.WithTimeout for a default timeout. Such a timeout should end a request that is stuck, but not one
// that makes progress, so Extend can postpone it. parent must have no deadline.
func WithPatience(parent context.Context, d time.Duration) (context.Context, context.CancelFunc) {
	now := time.Now()
	p := &patience{began: now, length: d, deadline: now.Add(d)}
	p.Context, p.cancel = context.WithCancelCause(parent)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.timer = time.AfterFunc(d, p.expire)
	return p, p.stop
}

// Extend keeps a context of WithPatience from expiring while the function returns true, until end is called. If the context would
// have expired meanwhile, its full timeout starts again after end. Extend has no effect on other contexts.
func Extend(ctx context.Context, while func() bool) (end func()) {
	p, has := ctx.Value(patienceKey{}).(*patience)
	if !has {
		return func() {}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	condition := &while
	p.conditions = append(p.conditions, condition)
	return func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.conditions = slices.DeleteFunc(p.conditions, func(c *func() bool) bool { return c == condition })
		if p.overdue && len(p.conditions) == 0 {
			p.overdue = false
			p.postpone(p.length)
		}
	}
}

// Excuse keeps a context of WithPatience from expiring while the function returns true for the age of the context. Unlike Extend, it
// lasts as long as the context, and starts no new timeout.
func Excuse(ctx context.Context, while func(age time.Duration) bool) {
	if p, has := ctx.Value(patienceKey{}).(*patience); has {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.excuses = while
	}
}

func (p *patience) expire() {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case time.Now().Before(p.deadline): // it was postponed while this call waited for the lock
	case slices.ContainsFunc(p.conditions, func(while *func() bool) bool { return (*while)() }):
		p.overdue = true
		p.postpone(min(p.length, recheck))
	case p.excuses != nil && p.excuses(time.Since(p.began)):
		p.postpone(min(p.length, recheck))
	default:
		p.cancel(context.DeadlineExceeded)
	}
}

// postpone sets the deadline to d from now. The caller holds p.mu.
func (p *patience) postpone(d time.Duration) {
	if p.Context.Err() == nil {
		p.deadline = time.Now().Add(d)
		p.timer.Reset(d)
	}
}

func (p *patience) stop() {
	p.cancel(nil)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.timer.Stop()
}

// Deadline implements context.Context.
func (p *patience) Deadline() (time.Time, bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.deadline, true
}

// Err implements context.Context. Derived contexts report the deadline only as their cause.
func (p *patience) Err() error {
	err := p.Context.Err()
	if err != nil && context.Cause(p.Context) == context.DeadlineExceeded {
		return context.DeadlineExceeded
	}
	return err
}

// Value implements context.Context.
func (p *patience) Value(key any) any {
	if key == (patienceKey{}) {
		return p
	}
	return p.Context.Value(key)
}
