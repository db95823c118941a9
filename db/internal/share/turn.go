package share

import (
	"context"
	"time"
)

// TurnTime is the time after which the holder of a Turn lets others compute.
const TurnTime = 20 * time.Millisecond

// Turn is the right to compute for a short time, which is one unit of a pool. It is for one goroutine. The zero value
// is not held.
type Turn struct {
	// pool is nil while the turn is not held.
	pool  *Pool
	user  User
	since time.Time
}

// Renew waits for the next turn, unless the current one has time left. It returns false if ctx ends first.
func (t *Turn) Renew(ctx context.Context, p *Pool, u User) bool {
	if t.pool != nil && time.Since(t.since) < TurnTime {
		return true
	}
	t.Release()
	if p.Wait(ctx, u) != nil {
		return false
	}
	*t = Turn{p, u, time.Now()}
	return true
}

// Release ends the turn, if it is held.
func (t *Turn) Release() {
	if t.pool != nil {
		t.pool.Free(t.user, 1)
		t.pool = nil
	}
}
