package harness

import (
	"context"
	"fmt"
	"testing"
	"time"
)

// Patience limits every wait of these tests. It is much longer than any of them takes.
const Patience = 30 * time.Second

// Must ends the test if a step of it has failed.
func Must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// Timeout returns a context that ends after a duration, or with the test.
func Timeout(t *testing.T, after time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), after)
	t.Cleanup(cancel)
	return ctx
}

// IsClosed reports whether a channel is closed. It does not block.
func IsClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// Eventually repeats try until it succeeds.
func Eventually(t *testing.T, what string, try func(context.Context) error) {
	t.Helper()
	EventuallyWithin(t, Patience, what, try)
}

// EventuallyWithin is eventually with a time limit.
func EventuallyWithin(t *testing.T, patience time.Duration, what string, try func(context.Context) error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	ticker := time.NewTicker(20 * time.Millisecond)
	defer ticker.Stop()
	for limit := 3 * time.Second; ; {
		once, stop := context.WithTimeout(ctx, limit)
		err := try(once)
		if once.Err() != nil {
			limit *= 2 // the attempt may have been slow, and not stuck
		}
		stop()
		if err == nil {
			return
		}
		select {
		case <-ticker.C:
		case <-ctx.Done():
			t.Fatalf("waited %v for %s: %v", patience, what, err)
		}
	}
}

// AwaitMore waits until count has increased by more. Patience limits the time without an increase, because the rate depends on
// the other work of the machine.
func AwaitMore(t *testing.T, more int64, what string, count func() int64) {
	t.Helper()
	for seen, target := count(), count()+more; seen < target; seen = count() {
		Eventually(t, fmt.Sprintf("%d more %s", more, what), func(context.Context) error {
			if count() == seen {
				return fmt.Errorf("%d are missing", target-seen)
			}
			return nil
		})
	}
}
