package deadline

import (
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"github.com/rsqld/rsqld/db/driver"
)

// limits contains the upper bounds of the deadlines. The first one interrupts calls to healthy nodes. The second one
// ends calls before and after the driver leaves a silent node, which takes at least 300 ms.
var limits = [...]time.Duration{20 * time.Millisecond, 700 * time.Millisecond}

// Source draws the deadlines of one client. The zero value sets no deadline and repeats no statement.
type Source struct {
	// Random must have no other user, so that the deadlines do not change the other choices of a seed.
	Random *rand.Rand
}

// Call makes a call, with a short deadline in one of three cases.
func (s Source) Call(ctx context.Context, call func(context.Context) error) error {
	if s.Random == nil || s.Random.IntN(3) > 0 {
		return call(ctx)
	}
	limit := limits[s.Random.IntN(len(limits))]
	ctx, cancel := context.WithTimeout(ctx, time.Millisecond+time.Duration(s.Random.Int64N(int64(limit))))
	defer cancel()
	return call(ctx)
}

// Statement calls a single statement of a transaction, sometimes with a short deadline. If the statement was refused or
// cancelled, it has had no effect, and is usually repeated. After an error the caller must roll back.
func (s Source) Statement(ctx context.Context, call func(context.Context) error) error {
	for {
		err := s.Call(ctx, call)
		if s.Random == nil || ctx.Err() != nil || !mayRepeat(err) || s.Random.IntN(4) == 0 {
			return err
		}
	}
}

func mayRepeat(err error) bool {
	failed, is := errors.AsType[*driver.Error](err)
	if !is || failed.Retry == driver.RetryTransaction {
		return false
	}
	return failed.Retry == driver.RetrySame || failed.Class == driver.ClassCancelled
}
