//go:build soak && !windows

package process

import (
	"os"
	"path/filepath"
	"strings"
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

// TestDrillBesideLargeFile proves that another program that writes large files to the same file system causes no
// election.
func TestDrillBesideLargeFile(t *testing.T) {
	nodes := Trio(t)
	w := startDrillWriters(t, 4, configFor(nodes...))
	w.awaitAcks(50)
	leader := LeaderOf(t, nodes...)
	before := TermOf(t, leader)
	const size, least = 1 << 30, time.Minute
	acked, begun, files := w.acked.total(), time.Now(), 0
	for time.Since(begun) < least {
		writeLarge(t, filepath.Join(filepath.Dir(leader.Data), "large"), size)
		files++
	}
	took := time.Since(begun)
	w.awaitAcks(50)
	after := TermOf(t, leader)
	if after != before {
		t.Errorf("the term changed from %d to %d beside a large file", before, after)
	}
	w.finish()
	w.check(nodes...)
	verified(t, nodes...)
	report("beside_large_file elections=%d seconds=%.0f files=%d bytes_each=%d acked=%d",
		after-before, took.Seconds(), files, size, w.acked.total()-acked)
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
