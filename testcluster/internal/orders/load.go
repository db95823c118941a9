package orders

import (
	"cmp"
	"context"
	"database/sql"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

const (
	writesPerSecond = 500
	readsPerSecond  = 50
	clients         = 16 // of each kind
	// backlog is the number of requests that can wait for a client: the writes of half an hour.
	backlog = 1 << 20
)

// A Load sends writes and reads at fixed rates. A latency counts from the moment at which the request was due, so a
// stall counts for all requests that it delays.
type Load struct {
	stop     context.CancelFunc
	running  sync.WaitGroup
	inserted atomic.Int64

	mu     sync.Mutex
	period *period // receives the requests that become due
}

type period struct {
	pending sync.WaitGroup
	sample  Sample // guarded by Load.mu
}

// A Sample has the requests that were due in a period.
type Sample struct {
	Writes, Reads Latencies
	Failed        int
	Err           error // of the first failed request
}

// Latencies are sorted.
type Latencies []time.Duration

// Milliseconds returns a quantile, which is the maximum for 1. It returns 0 if there was no request.
func (l Latencies) Milliseconds(quantile float64) float64 {
	if len(l) == 0 {
		return 0
	}
	return l[min(len(l)-1, int(quantile*float64(len(l))))].Seconds() * 1000
}

// Start opens the connections and starts the load on a table that was created with a number of rows.
func Start(db *sql.DB, rows int64) (*Load, error) {
	if err := Connect(db, 2*clients); err != nil {
		return nil, err
	}
	ctx, stop := context.WithCancel(context.Background())
	l := &Load{stop: stop, period: new(period)}
	l.send(ctx, readsPerSecond, func(s *Sample) *Latencies { return &s.Reads }, func() error { return Read(db, rows) })
	l.send(ctx, writesPerSecond, func(s *Sample) *Latencies { return &s.Writes }, func() error {
		inserted, err := Write(db, rows)
		l.inserted.Add(inserted)
		return err
	})
	return l, nil
}

// Connect fills a pool with idle connections.
func Connect(db *sql.DB, connections int) error {
	db.SetMaxIdleConns(connections)
	for range connections {
		conn, err := db.Conn(context.Background())
		if err != nil {
			return fmt.Errorf("connecting: %w", err)
		}
		defer conn.Close() // returns it to the pool once all are open
	}
	return nil
}

// send starts the clients for one kind of request.
func (l *Load) send(ctx context.Context, rate int, kind func(*Sample) *Latencies, do func() error) {
	type request struct {
		due    time.Time
		period *period
	}
	queue := make(chan request, backlog)
	l.running.Go(func() {
		defer close(queue)
		for due := time.Now(); ctx.Err() == nil; due = due.Add(time.Second / time.Duration(rate)) {
			time.Sleep(time.Until(due))
			l.mu.Lock()
			p := l.period
			p.pending.Add(1)
			l.mu.Unlock()
			queue <- request{due, p}
		}
	})
	for range clients {
		l.running.Go(func() {
			for r := range queue {
				err := do()
				took, s := time.Since(r.due), &r.period.sample
				l.mu.Lock()
				*kind(s) = append(*kind(s), took)
				if err != nil {
					s.Failed, s.Err = s.Failed+1, cmp.Or(s.Err, err)
				}
				l.mu.Unlock()
				r.period.pending.Done()
			}
		})
	}
}

// Drain returns the requests that were due since the last call. It waits for their answers.
func (l *Load) Drain() Sample {
	l.mu.Lock()
	p := l.period
	l.period = new(period)
	l.mu.Unlock()
	p.pending.Wait()
	slices.Sort(p.sample.Writes)
	slices.Sort(p.sample.Reads)
	return p.sample
}

// Stop ends the load, waits for all answers, and returns the number of acknowledged inserts. Drain then returns the
// last requests.
func (l *Load) Stop() (inserted int64) {
	l.stop()
	l.running.Wait()
	return l.inserted.Load()
}
