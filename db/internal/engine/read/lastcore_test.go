package read

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rsqld/rsqld/db/internal/share"
)

// Reads have both cores of a node while it is quiet. A write gets one at their next step, and keeps it for quietTime.
func TestLastCore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newTwoCores().Limits()
		ctx, stop := context.WithCancel(t.Context())
		defer time.Sleep(time.Second) // the reads end
		defer stop()
		const step = sliceTime / 50
		for range 4 {
			go func() {
				if l.BeginTurn(ctx, share.User{}) != nil {
					return
				}
				defer l.EndTurn(share.User{})
				for began := time.Now(); ctx.Err() == nil; began = l.Yield(share.User{}, began) {
					time.Sleep(step)
				}
			}()
		}
		after := func(d time.Duration, when string, want int64) {
			t.Helper()
			time.Sleep(d)
			synctest.Wait()
			if got := l.Turns.Used(); got != want {
				t.Errorf("%s, %d reads run, want %d", when, got, want)
			}
		}
		after(step, "before a write", 2)
		l.BeginWrite()
		after(step, "one step after its beginning", 1)
		after(2*quietTime, "while it lasts", 1)
		l.EndWrite()
		after(quietTime-step, "soon after its end", 1)
		after(2*sliceTime, "after the quiet time", 2)
	})
}
