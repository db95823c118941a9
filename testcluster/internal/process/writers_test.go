package process

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/testcluster/internal/harness"
)

// writers insert unique keys and record the outcome of each insert.
type writers struct {
	t      *testing.T
	config driver.Config // all nodes' addresses
	stop   chan struct{}
	group  sync.WaitGroup

	next    atomic.Int64
	acked   atomic.Int64
	mu      sync.Mutex
	outcome map[int64]string // "acked" or "unknown"; missing if the insert was not executed
}

const writersTable = "create table if not exists written(k integer primary key, writer int) strict"

// startWriters starts count writers with sessions to all nodes. Each begins with another node.
func startWriters(t *testing.T, count int, nodes ...*Process) *writers {
	t.Helper()
	return startWritersAt(t, count, configFor(nodes...))
}

func startWritersAt(t *testing.T, count int, config driver.Config) *writers {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), harness.Patience)
	defer cancel()
	if err := harness.Execute(ctx, config, writersTable); err != nil {
		t.Fatal(err)
	}
	w := &writers{t: t, config: config, stop: make(chan struct{}), outcome: make(map[int64]string)}
	for i := range count {
		w.group.Go(func() { w.write(i) })
	}
	return w
}

func (w *writers) write(writer int) {
	for !harness.IsClosed(w.stop) {
		config := w.config
		first := writer % len(config.Addresses)
		config.Addresses = slices.Concat(w.config.Addresses[first:], w.config.Addresses[:first])
		// An error of withConn means that a node is down. The loop tries again.
		harness.WithConn(context.Background(), config, func(c *driver.Conn) error { return w.session(c, writer) })
	}
}

// session inserts keys until an error other than ErrNoQuorum or ErrOutcomeUnknown.
func (w *writers) session(c *driver.Conn, writer int) error {
	for !harness.IsClosed(w.stop) {
		key := w.next.Add(1)
		ctx, cancel := context.WithTimeout(context.Background(), harness.Patience)
		_, err := harness.Query(ctx, c, driver.LevelSession, "insert into written values(?, ?)", key, writer)
		cancel()
		switch {
		case err == nil:
			w.record(key, "acked")
			w.acked.Add(1)
		case errors.Is(err, driver.ErrNoQuorum):
		case errors.Is(err, driver.ErrOutcomeUnknown):
			w.record(key, "unknown")
		default:
			var sql *driver.Error
			if errors.As(err, &sql) && sql.Class == driver.ClassSQL {
				w.t.Errorf("insert of %d: %v", key, err)
			}
			w.record(key, "unknown")
			return err
		}
	}
	return nil
}

func (w *writers) record(key int64, outcome string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.outcome[key] = outcome
}

// awaitAcks waits until a number of further writes was acknowledged.
func (w *writers) awaitAcks(more int64) {
	w.t.Helper()
	target := w.acked.Load() + more
	deadline := time.NewTimer(harness.Patience)
	defer deadline.Stop()
	ticker := time.NewTicker(5 * time.Millisecond)
	defer ticker.Stop()
	for w.acked.Load() < target {
		select {
		case <-ticker.C:
		case <-deadline.C:
			w.t.Fatalf("waited %v for %d more acknowledged writes, have %d", harness.Patience, more, w.acked.Load()-target+more)
		}
	}
}

func (w *writers) finish() {
	close(w.stop)
	w.group.Wait()
}

// check proves that each node has each acknowledged key exactly once, each unknown one at most once, and no other key.
func (w *writers) check(nodes ...*Process) {
	w.t.Helper()
	for _, p := range nodes {
		w.checkAt(p.Name, p.Config())
	}
}

func (w *writers) checkAt(name string, node driver.Config) {
	w.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), harness.Patience)
	defer cancel()
	rows, err := harness.QueryAt(ctx, node, driver.LevelLocal, "select k, count(*) from written group by k")
	if err != nil {
		w.t.Fatalf("reading the keys on %s: %v", name, err)
	}
	present := make(map[int64]bool)
	for _, row := range rows {
		key, count := row[0].(int64), row[1].(int64)
		present[key] = true
		if count != 1 {
			w.t.Errorf("%s: key %d exists %d times", name, key, count)
		}
		if w.outcome[key] == "" {
			w.t.Errorf("%s: key %d exists although its write was refused", name, key)
		}
	}
	lost := 0
	for key, outcome := range w.outcome {
		if outcome == "acked" && !present[key] {
			lost++
		}
	}
	if lost > 0 {
		w.t.Errorf("%s: %d of %d acknowledged writes are lost", name, lost, w.acked.Load())
	}
	w.t.Logf("%s: %d acknowledged, %d present", name, w.acked.Load(), len(present))
}
