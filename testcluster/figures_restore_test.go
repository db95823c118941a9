//go:build figures

package testcluster_test

import (
	"context"
	"fmt"
	"os"
	"sync"
	"testing"
	"time"
)

// TestFigureRestore measures the restore of a 1 GB database through a follower while a client writes every 10 ms. The
// longest write shows how long the last entry of the restore blocks writers. RSQLD_FILE is the path of another
// database.
func TestFigureRestore(t *testing.T) {
	file := os.Getenv("RSQLD_FILE")
	if file == "" {
		file = numberedFile(t, 1, 1000)
	}
	found, err := os.Stat(file)
	if err != nil {
		t.Fatal(err)
	}
	nodes := trio(t)
	follower := except(nodes, leaderOf(t, nodes...))[0]
	ctx, cancel := context.WithCancel(t.Context())
	times := new(latencies)
	var writer sync.WaitGroup
	writer.Go(func() {
		if err := pacedWriter(ctx, nodes[0], times); ctx.Err() == nil {
			t.Errorf("writing through %s: %v", nodes[0].name, err)
		}
	})
	began := time.Now()
	out, code := rsqldWithin(t, 20*patience, "", "restore", "--yes", file, "--addr", follower.address, "--cred", adminOf(follower))
	took := time.Since(began)
	cancel()
	writer.Wait()
	if code != 0 {
		t.Fatalf("restore exits with %d:\n%s", code, out)
	}
	all := times.drain()
	fmt.Printf("figure=restore bytes=%d seconds=%.1f writes=%d median=%v p99=%v max=%v\n", found.Size(), took.Seconds(), len(all),
		quantile(all, 0.5), quantile(all, 0.99), all[len(all)-1])
	settle(t, nodes...)
}
