//go:build soak && !windows

package process

import (
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/rsqld/rsqld/testcluster/internal/harness"
)

// soaking reports whether the drills take their full time.
const soaking = true

// TestDrillBenchWithoutElection proves that a full load of 64 writers causes no election.
func TestDrillBenchWithoutElection(t *testing.T) {
	nodes := Trio(t)
	databases := drillDatabases(t, nodes[0].Config())
	leader := LeaderOf(t, nodes...)
	before := TermOf(t, leader)
	line := bench(t, leader, databases, "64", time.Minute)
	after := TermOf(t, leader)
	if after != before {
		t.Errorf("the term changed from %d to %d under load\n%s", before, after, line)
	}
	verified(t, nodes...)
	report("bench_64 elections=%d term=%d %s", after-before, before, line)
}

// bench runs `rsqld bench` and returns its summary line.
func bench(t *testing.T, leader *Process, databases []string, clients string, duration time.Duration) string {
	t.Helper()
	out, code := RunWithin(t, duration+harness.Patience, "", "bench", leader.Address, "--cred", AdminOf(leader),
		"--database", strings.Join(databases, ","), "--workload", "write", "--clients", clients, "--duration", duration.String())
	out = strings.TrimSpace(out)
	if code != 0 {
		t.Fatalf("bench exits with %d\n%s", code, out)
	}
	return out[strings.LastIndex(out, "\n")+1:]
}

// TestDrillBesideLargeFile proves that another program that writes large files to the same file system loses no row,
// and delays clients little longer than it stalls the disk.
func TestDrillBesideLargeFile(t *testing.T) {
	nodes := Trio(t)
	l := openLedger(t, 4, drillDatabases(t, configFor(nodes...)), nodes...)
	l.await(50)
	leader := LeaderOf(t, nodes...)
	before, dir := TermOf(t, leader), filepath.Dir(leader.Data)
	stall := longestSync(t, filepath.Join(dir, "probe"), func() {
		for begun := time.Now(); time.Since(begun) < time.Minute; {
			writeLarge(t, filepath.Join(dir, "large"), 1<<30)
		}
		l.await(50)
	})
	l.close(nodes)
	// All voters share the disk, so a failover waits for four syncs in turn: the stalled write, the candidate's term,
	// a vote, and the repeated write.
	const failover = 3 * time.Second
	if l.longestPause() > failover+4*stall {
		t.Errorf("the clients have paused for %v, and the disk only for %v", l.longestPause(), stall)
	}
	report("beside_large_file elections=%d longest_sync=%v %v", TermOf(t, leader)-before, stall, l)
}

// longestSync returns the longest time that a small, synced write to a new file has taken during a function.
func longestSync(t *testing.T, name string, during func()) (longest time.Duration) {
	file, err := os.OpenFile(name, os.O_CREATE|os.O_WRONLY|os.O_SYNC, 0o600)
	harness.Must(t, err)
	defer file.Close()
	var probing sync.WaitGroup
	defer probing.Wait()
	done := make(chan struct{})
	defer close(done)
	probing.Go(func() {
		for tick := time.Tick(10 * time.Millisecond); !harness.IsClosed(done); <-tick {
			begun := time.Now()
			if _, err := file.WriteString("probe\n"); err != nil {
				t.Error(err)
				return
			}
			longest = max(longest, time.Since(begun).Round(time.Millisecond))
		}
	})
	during()
	return // the deferred calls wait for the last probe
}

// writeLarge writes a file at full speed, syncs it and removes it.
func writeLarge(t *testing.T, name string, size int64) {
	t.Helper()
	file, err := os.Create(name)
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := file.Close(); err != nil {
			t.Error(err)
		}
		if err := os.Remove(name); err != nil {
			t.Error(err)
		}
	}()
	block := make([]byte, 1<<20)
	for i := range block {
		block[i] = byte(i * i)
	}
	for written := int64(0); written < size; written += int64(len(block)) {
		if _, err := file.Write(block); err != nil {
			t.Fatal(err)
		}
	}
	if err := file.Sync(); err != nil {
		t.Fatal(err)
	}
}
