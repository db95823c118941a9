package suspension

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// wallClock also runs while the process does not.
type wallClock struct{ slept atomic.Int64 }

func (c *wallClock) now() time.Time          { return time.Now().Add(time.Duration(c.slept.Load())) }
func (c *wallClock) suspend(d time.Duration) { c.slept.Add(int64(d)) }

func TestOnlyLongSuspensionEndsCommand(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var clock wallClock
		ctx, finish := watchClock(t.Context(), clock.now)
		for range 3 {
			time.Sleep(time.Hour)
			clock.suspend(25 * time.Second)
		}
		if err := ctx.Err(); err != nil {
			t.Fatalf("after long waits and short suspensions: %v", err)
		}
		clock.suspend(35 * time.Second)
		<-ctx.Done()
		unknown := errors.New("the outcome is unknown")
		if err := finish(unknown); !errors.Is(err, unknown) || !strings.Contains(err.Error(), "was suspended for 3") {
			t.Errorf("the command ends with %v", err)
		}
		if err := finish(nil); err != nil {
			t.Errorf("a command that was complete ends with %v", err)
		}
	})
}

// After waking up, a command may reach its next step before any timer fires.
func TestNextStepNoticesEarlierSuspension(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var clock wallClock
		outer, finishOuter := watchClock(t.Context(), clock.now)
		synctest.Wait()
		clock.suspend(time.Hour)
		inner, finishInner := watchClock(outer, clock.now)
		err := finishOuter(finishInner(inner.Err()))
		if !errors.Is(err, context.Canceled) || strings.Count(err.Error(), "was suspended for 1h") != 1 {
			t.Errorf("the step ends with %v", err)
		}
	})
}
