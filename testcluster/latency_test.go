package testcluster_test

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/rsqld/rsqld/db/driver"
)

// latencies collects the durations of writes of several writers.
type latencies struct {
	mu    sync.Mutex
	times []time.Duration
}

func (l *latencies) add(took time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.times = append(l.times, took)
}

// drain returns the durations since the last call, sorted.
func (l *latencies) drain() []time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	times := l.times
	l.times = nil
	slices.Sort(times)
	return times
}

// quantile returns the q-quantile of sorted durations.
func quantile(sorted []time.Duration, q float64) time.Duration {
	return sorted[min(len(sorted)-1, int(q*float64(len(sorted))))]
}

// pacedWriter executes a write without a table every 10 ms until one fails or ctx ends.
func pacedWriter(ctx context.Context, p *process, times *latencies) error {
	ticker := time.NewTicker(10 * time.Millisecond)
	defer ticker.Stop()
	<-ticker.C // also limits the rate of repeated calls
	return withConn(ctx, p.config(), func(conn *driver.Conn) error {
		for {
			began := time.Now()
			_, err := query(ctx, conn, driver.LevelSession, "pragma user_version=7")
			times.add(time.Since(began))
			if err != nil {
				return err
			}
			<-ticker.C
		}
	})
}
