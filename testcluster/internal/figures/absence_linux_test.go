//go:build figures

package figures

import (
	"flag"
	"fmt"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/rsqld/rsqld/testcluster/internal/harness"
	"github.com/rsqld/rsqld/testcluster/internal/orders"
	"github.com/rsqld/rsqld/testcluster/internal/process"
)

const (
	absenceRows    = 20_000
	absenceClients = 128
)

var absenceWrites = flag.Int64("absence.writes", 1_800_000, "number of writes that the follower misses")

// TestAbsence measures what it costs to keep the log for a follower that is down, and requires that the follower
// catches up from it. `make absence` runs it.
func TestAbsence(t *testing.T) {
	nodes := process.Trio(t, memoryFlag)
	leader := process.LeaderOf(t, nodes...)
	leader.Exec(orders.SQLite.Statements(absenceRows)...)
	process.Settle(t, nodes...)
	absent := process.Except(nodes, leader)[0]
	if code := absent.Stop(); code != 0 {
		t.Fatalf("the follower exits with %d", code)
	}
	snapshots, first := installed(absent), appliedBy(t, leader)

	rows := int64(absenceRows)
	absencePhase(t, "writes", leader, func() { rows += writeOrders(t, leader, *absenceWrites) })
	last := appliedBy(t, leader)
	if last-first < *absenceWrites {
		t.Fatalf("%d writes have made only %d entries", *absenceWrites, last-first)
	}
	if code := leader.Stop(); code != 0 {
		t.Fatalf("the leader exits with %d", code)
	}
	leader.Launch()
	absencePhase(t, "restart", leader, func() { awaitReady(t, leader) })
	expectOrders(t, leader, rows)

	absent.Launch()
	absencePhase(t, "catch-up", absent, func() {
		for applied, moved := int64(0), time.Now(); applied < last; <-time.After(200 * time.Millisecond) {
			if now := appliedBy(t, absent); now > applied {
				applied, moved = now, time.Now()
			} else if time.Since(moved) > 10*harness.Patience {
				t.Fatalf("the follower stays at entry %d of %d", applied, last)
			}
		}
	})
	snapshots = installed(absent) - snapshots
	fmt.Printf("figure=absence missed_entries=%d from_log=%t\n", last-first, snapshots == 0)
	if snapshots > 0 {
		t.Errorf("the follower has needed %d snapshots, want none", snapshots)
	}
	expectOrders(t, absent, rows)
}

// absencePhase prints the duration of a phase, the peak memory of a node in it, and the size of its log afterwards.
func absencePhase(t *testing.T, phase string, p *process.Process, do func()) {
	var peak int64
	pid, began, used := p.PID(), time.Now(), process.CPU(t, p)
	stop := sampleEvery(t, func() error {
		memory, err := anonymous(pid)
		peak = max(peak, memory)
		return err
	})
	do()
	took := time.Since(began)
	stop()
	log := newCensus().directory(filepath.Join(p.Data, "wal"))
	harness.Must(t, log.err)
	fmt.Printf("figure=absence phase=%s node=%s seconds=%.1f cpu=%.1f memory_mib=%.0f log_mb=%.0f\n", phase, p.Name,
		took.Seconds(), (process.CPU(t, p) - used).Seconds(), mebibytes(peak), megabytes(log.bytes))
}

// writeOrders makes a number of writes as fast as possible, and returns the number of new rows.
func writeOrders(t *testing.T, p *process.Process, writes int64) int64 {
	pool := openPool(t, p)
	harness.Must(t, orders.Connect(pool, absenceClients))
	var begun, rows atomic.Int64
	var clients sync.WaitGroup
	for range absenceClients {
		clients.Go(func() {
			for n := begun.Add(1); n <= writes && !t.Failed(); n = begun.Add(1) {
				inserted, err := orders.Write(pool, absenceRows)
				if rows.Add(inserted); err != nil {
					t.Errorf("write %d: %v", n, err)
				}
				if n%300_000 == 0 {
					t.Logf("%d writes", n)
				}
			}
		})
	}
	clients.Wait()
	harness.Must(t, pool.Close())
	if t.Failed() {
		t.FailNow()
	}
	return rows.Load()
}
