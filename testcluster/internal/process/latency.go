package process

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/testcluster/internal/harness"
)

// Latencies collects the durations of writes of several writers.
type Latencies struct {
	mu    sync.Mutex
	times []time.Duration
}

func (l *Latencies) Add(took time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.times = append(l.times, took)
}

// Drain returns the durations since the last call, sorted.
func (l *Latencies) Drain() []time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	times := l.times
	l.times = nil
	slices.Sort(times)
	return times
}

// Quantile returns the q-quantile of sorted durations.
func Quantile(sorted []time.Duration, q float64) time.Duration {
	return sorted[min(len(sorted)-1, int(q*float64(len(sorted))))]
}

// PacedWriter executes a write without a table every 10 ms until one fails or ctx ends.
func PacedWriter(ctx context.Context, p *Process, times *Latencies) error {
	ticker := time.NewTicker(10 * time.Millisecond)
	defer ticker.Stop()
	<-ticker.C // also limits the rate of repeated calls
	return harness.WithConn(ctx, p.Config(), func(conn *driver.Conn) error {
		for {
			began := time.Now()
			_, err := harness.Query(ctx, conn, driver.LevelSession, "pragma user_version=7")
			times.Add(time.Since(began))
			if err != nil {
				return err
			}
			<-ticker.C
		}
	})
}
