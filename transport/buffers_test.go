package transport

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// A user's large requests wait for each other, and not for those of others. One that waits for too long is refused.
func TestBuffers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := buffers{limit: 10 << 20, wait: 10 * time.Second, memory: unlimitedMemory{}}
		take := func(user string, mib int) error { return b.acquire(t.Context(), user, mib<<20) }
		for _, first := range []struct {
			user string
			mib  int
		}{{"shop", 50}, {"blog", 6}, {"blog", 4}} {
			if err := take(first.user, first.mib); err != nil {
				t.Errorf("%d MiB of %s: %v", first.mib, first.user, err)
			}
		}
		begun := time.Now()
		if err := take("blog", 1); !errors.Is(err, ErrBuffers) || !strings.Contains(err.Error(), "blog have had 10 MiB for 10s (limit user_bytes): send fewer") {
			t.Errorf("beyond the limit: %v", err)
		}
		if waited := time.Since(begun); waited != b.wait {
			t.Errorf("it was refused after %v", waited)
		}
		time.AfterFunc(time.Second, func() { b.release("shop", 1<<20) })
		time.AfterFunc(2*time.Second, func() { b.release("blog", 4<<20) })
		if err := take("blog", 3); err != nil || time.Since(begun) != b.wait+2*time.Second {
			t.Errorf("after %v: %v", time.Since(begun), err)
		}
		ctx, cancel := context.WithCancelCause(t.Context())
		gone := errors.New("the client is gone")
		time.AfterFunc(time.Second, func() { cancel(gone) })
		if err := b.acquire(ctx, "blog", 5<<20); err != gone {
			t.Errorf("cancelled while it waits: %v", err)
		}
		b.release("shop", 49<<20)
		b.release("blog", 9<<20)
		if len(b.by) != 0 {
			t.Errorf("%v is left", b.by)
		}
	})
}
