package task

import (
	"context"
	"slices"
	"sync"
	"time"
)

// recheck is the longest time by which an expired deadline is postponed before the conditions are checked again.
const recheck = time.Second

// softTimeout is a context with a deadline that Extend can postpone.
type softTimeout struct {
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

type softTimeoutKey struct{}

// WithSoftTimeout is context.WithTimeout for a default timeout. Such a timeout should end a request that is stuck, but not one
// that makes progress, so Extend can postpone it. parent must have no deadline.
func WithSoftTimeout(parent context.Context, d time.Duration) (context.Context, context.CancelFunc) {
	now := time.Now()
	s := &softTimeout{began: now, length: d, deadline: now.Add(d)}
	s.Context, s.cancel = context.WithCancelCause(parent)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.timer = time.AfterFunc(d, s.expire)
	return s, s.stop
}

// Extend keeps a context of WithSoftTimeout from expiring while the function returns true, until end is called. If the context would
// have expired meanwhile, its full timeout starts again after end. Extend has no effect on other contexts.
func Extend(ctx context.Context, while func() bool) (end func()) {
	s, has := ctx.Value(softTimeoutKey{}).(*softTimeout)
	if !has {
		return func() {}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	condition := &while
	s.conditions = append(s.conditions, condition)
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.conditions = slices.DeleteFunc(s.conditions, func(c *func() bool) bool { return c == condition })
		if s.overdue && len(s.conditions) == 0 {
			s.overdue = false
			s.postpone(s.length)
		}
	}
}

// Renew starts the full timeout of a context of WithSoftTimeout again. It has no effect on other contexts.
func Renew(ctx context.Context) {
	if s, has := ctx.Value(softTimeoutKey{}).(*softTimeout); has {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.postpone(s.length)
	}
}

// FixedDeadline returns the deadline of a context, unless it is derived from one of WithSoftTimeout.
func FixedDeadline(ctx context.Context) (deadline time.Time, has bool) {
	if ctx.Value(softTimeoutKey{}) != nil {
		return time.Time{}, false
	}
	return ctx.Deadline()
}

// Excuse keeps a context of WithSoftTimeout from expiring while the function returns true for the age of the context. Unlike Extend, it
// lasts as long as the context, and starts no new timeout.
func Excuse(ctx context.Context, while func(age time.Duration) bool) {
	if s, has := ctx.Value(softTimeoutKey{}).(*softTimeout); has {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.excuses = while
	}
}

func (s *softTimeout) expire() {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case time.Now().Before(s.deadline): // it was postponed while this call waited for the lock
	case slices.ContainsFunc(s.conditions, func(while *func() bool) bool { return (*while)() }):
		s.overdue = true
		s.postpone(min(s.length, recheck))
	case s.excuses != nil && s.excuses(time.Since(s.began)):
		s.postpone(min(s.length, recheck))
	default:
		s.cancel(context.DeadlineExceeded)
	}
}

// postpone sets the deadline to d from now. The caller holds s.mu.
func (s *softTimeout) postpone(d time.Duration) {
	if s.Context.Err() == nil {
		s.deadline = time.Now().Add(d)
		s.timer.Reset(d)
	}
}

func (s *softTimeout) stop() {
	s.cancel(nil)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.timer.Stop()
}

// Deadline implements context.Context.
func (s *softTimeout) Deadline() (time.Time, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.deadline, true
}

// Err implements context.Context. Derived contexts report the deadline only as their cause.
func (s *softTimeout) Err() error {
	err := s.Context.Err()
	if err != nil && context.Cause(s.Context) == context.DeadlineExceeded {
		return context.DeadlineExceeded
	}
	return err
}

// Value implements context.Context.
func (s *softTimeout) Value(key any) any {
	if key == (softTimeoutKey{}) {
		return s
	}
	return s.Context.Value(key)
}
