//go:build figures && linux

package figures

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/testcluster/internal/harness"
	"github.com/rsqld/rsqld/testcluster/internal/process"
)

// TestFigureCompaction writes values of 4 KiB for RSQLD_MINUTES (default 1), so that the nodes compact their logs
// continually. It measures the maximum size of the log, and the latency of writes during compactions and between them.
// Then it measures the start of a node with a database of RSQLD_BYTES (default 268435456), after SIGTERM and after kill
// -9.
func TestFigureCompaction(t *testing.T) {
	minutes, size := fromEnvironment(t, "RSQLD_MINUTES", 1), fromEnvironment(t, "RSQLD_BYTES", 256<<20)
	nodes := process.Trio(t)
	leader := process.LeaderOf(t, nodes...)
	fillCities(t, leader, size)
	leader.Exec("create table load(k integer primary key, b)")
	process.Settle(t, nodes...)

	ctx, cancel := context.WithCancel(t.Context())
	var mu sync.Mutex
	var writes []timed
	var group sync.WaitGroup
	for i := range 16 {
		group.Go(func() {
			mine := blobWriter(ctx, t, nodes[i%len(nodes)])
			mu.Lock()
			defer mu.Unlock()
			writes = append(writes, mine...)
		})
	}
	watch := logWatch{nodes: nodes, seen: make(map[string]bool)}
	group.Go(func() { watch.run(ctx) })
	began := time.Now()
	<-time.After(time.Duration(minutes) * time.Minute)
	cancel()
	group.Wait()
	watch.report(writes, time.Since(began))

	follower := process.Except(nodes, leader)[0]
	bytes := follower.Value("select page_count * 4096 from pragma_page_count").(int64)
	for _, how := range []string{"term", "kill"} {
		var times []time.Duration
		for range 5 {
			if how == "term" {
				follower.Stop()
			} else {
				follower.Kill()
			}
			began := time.Now()
			follower.Launch()
			follower.Await()
			times = append(times, time.Since(began))
		}
		slices.Sort(times)
		fmt.Printf("figure=restart after=%s database_MB=%d median=%v max=%v\n", how, bytes>>20, process.Quantile(times, 0.5), times[len(times)-1])
	}
}

// timed is the end and the duration of a write.
type timed struct {
	end  time.Time
	took time.Duration
}

// blobWriter replaces rows in a table of limited size until ctx ends.
func blobWriter(ctx context.Context, t *testing.T, p *process.Process) (writes []timed) {
	blob := make([]byte, 4096)
	err := harness.WithConn(ctx, p.Config(), func(conn *driver.Conn) error {
		for {
			began := time.Now()
			_, err := harness.Query(ctx, conn, driver.LevelSession, "insert or replace into load values(?, ?)", rand.Int64N(20_000), blob)
			if err != nil {
				return err
			}
			writes = append(writes, timed{time.Now(), time.Since(began)})
		}
	})
	if ctx.Err() == nil {
		t.Errorf("writing through %s: %v", p.Name, err)
	}
	return writes
}

// logWatch observes the log files of the nodes.
type logWatch struct {
	nodes []*process.Process
	seen  map[string]bool
	// compactions contains the times at which a removed log file was detected. most is the maximum size of a log.
	compactions []time.Time
	most        int64
}

// lookEvery is the interval of the checks, and the maximum delay until a compaction is detected.
const lookEvery = 20 * time.Millisecond

func (w *logWatch) run(ctx context.Context) {
	ticker := time.NewTicker(lookEvery)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
		now := make(map[string]bool)
		for _, p := range w.nodes {
			size := int64(0)
			files, _ := os.ReadDir(filepath.Join(p.Data, "wal")) // a file that is removed meanwhile is ignored
			for _, f := range files {
				if info, err := f.Info(); err == nil && strings.HasSuffix(f.Name(), ".wal") {
					now[p.Name+"/"+f.Name()] = true
					size += info.Size()
				}
			}
			w.most = max(w.most, size)
		}
		for name := range w.seen {
			if !now[name] {
				w.compactions = append(w.compactions, time.Now())
				break
			}
		}
		w.seen = now
	}
}

// report compares the latency of writes within 250 ms of a compaction with that of the others.
func (w *logWatch) report(writes []timed, took time.Duration) {
	const near = 250 * time.Millisecond
	var beside, apart []time.Duration
	slow := [2]int{}
	for _, write := range writes {
		at, _ := slices.BinarySearchFunc(w.compactions, write.end.Add(-write.took-near), time.Time.Compare)
		isNear := at < len(w.compactions) && w.compactions[at].Before(write.end.Add(near))
		which := 0
		if isNear {
			beside, which = append(beside, write.took), 1
		} else {
			apart = append(apart, write.took)
		}
		if write.took > 50*time.Millisecond {
			slow[which]++
		}
	}
	slices.Sort(beside)
	slices.Sort(apart)
	for name, times := range map[string][]time.Duration{"beside": beside, "apart": apart} {
		if len(times) == 0 {
			continue
		}
		fmt.Printf("figure=compaction writes=%s count=%d median=%v p99=%v p999=%v max=%v\n", name, len(times), process.Quantile(times, 0.5), process.Quantile(times, 0.99),
			process.Quantile(times, 0.999), times[len(times)-1])
	}
	fmt.Printf("figure=compaction seconds=%.0f writes_per_second=%.0f compactions=%d log_MB_most=%d over_50ms_beside=%d_of_%d over_50ms_apart=%d_of_%d\n", took.Seconds(),
		float64(len(writes))/took.Seconds(), len(w.compactions), w.most>>20, slow[1], len(beside), slow[0], len(apart))
}
