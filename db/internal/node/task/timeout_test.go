package task

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

func TestSoftTimeout(t *testing.T) {
	const length = 3 * time.Second
	for name, test := range map[string]struct {
		progress, extension, want time.Duration
	}{
		"no progress":             {0, time.Hour, length},
		"the progress stops":      {9500 * time.Millisecond, time.Hour, 10 * time.Second},
		"the extension ends soon": {time.Hour, time.Second, length},
		"the extension ends late": {time.Hour, 4500 * time.Millisecond, 4500*time.Millisecond + length},
	} {
		synctest.Test(t, func(t *testing.T) {
			begun := time.Now()
			ctx, cancel := WithSoftTimeout(t.Context(), length)
			defer cancel()
			derived, stop := context.WithCancel(ctx)
			defer stop()
			end := Extend(derived, func() bool { return time.Since(begun) < test.progress })
			defer time.AfterFunc(test.extension, end).Stop()
			<-derived.Done()
			if took := time.Since(begun); took != test.want || ctx.Err() != context.DeadlineExceeded || context.Cause(derived) != context.DeadlineExceeded {
				t.Errorf("%s: %v after %v, want the deadline after %v", name, context.Cause(derived), took, test.want)
			}
		})
	}
}

func TestExtendedTimeoutEndsWithParent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		why := errors.New("cancelled")
		parent, stop := context.WithCancelCause(t.Context())
		ctx, cancel := WithSoftTimeout(parent, time.Second)
		defer cancel()
		defer Extend(ctx, func() bool { return true })()
		time.AfterFunc(time.Minute, func() { stop(why) })
		if <-ctx.Done(); ctx.Err() != context.Canceled || context.Cause(ctx) != why {
			t.Errorf("%v because of %v", ctx.Err(), context.Cause(ctx))
		}
	})
}
