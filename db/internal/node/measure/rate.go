package measure

import (
	"math"
	"sync"
	"time"
)

// rateWindow is the shortest time over which a rate is measured, except at the start of a node.
const rateWindow = time.Second

// rate derives the current rate of a counter from samples of it, so that counting costs nothing more. The zero value is ready to use.
type rate struct {
	mu           sync.Mutex
	older, newer sample // at least rateWindow apart, or equal
}

// sample is the value of a counter at a time.
type sample struct {
	count uint64
	at    time.Time
}

// sample notes the value of the counter, unless the last sample is too recent.
func (r *rate) sample(count uint64, now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch next := (sample{count, now}); {
	case r.newer.at.IsZero():
		r.older, r.newer = next, next
	case now.Sub(r.newer.at) >= rateWindow:
		r.older, r.newer = r.newer, next
	}
}

// perSecond returns the rate since the newest sample that is old enough.
func (r *rate) perSecond(count uint64, now time.Time) int64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	from := r.newer
	if now.Sub(from.at) < rateWindow {
		from = r.older
	}
	if count < from.count { // a sample has overtaken the caller
		return 0
	}
	return int64(math.Round(float64(count-from.count) / max(now.Sub(from.at), rateWindow).Seconds()))
}
