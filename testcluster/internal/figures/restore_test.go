//go:build figures

package figures

import (
	"context"
	"fmt"
	"os"
	"sync"
	"testing"
	"time"

	"github.com/rsqld/rsqld/testcluster/internal/harness"
	"github.com/rsqld/rsqld/testcluster/internal/process"
)

// TestFigureRestore measures the restore of a 1 GB database through a follower while a client writes every 10 ms. The
// longest write shows how long the last entry of the restore blocks writers. RSQLD_FILE is the path of another
// database.
func TestFigureRestore(t *testing.T) {
	file := os.Getenv("RSQLD_FILE")
	if file == "" {
		file = process.NumberedFile(t, 1, 1000)
	}
	found, err := os.Stat(file)
	if err != nil {
		t.Fatal(err)
	}
	nodes := process.Trio(t)
	follower := process.Except(nodes, process.LeaderOf(t, nodes...))[0]
	ctx, cancel := context.WithCancel(t.Context())
	times := new(process.Latencies)
	var writer sync.WaitGroup
	writer.Go(func() {
		if err := process.PacedWriter(ctx, nodes[0], times); ctx.Err() == nil {
			t.Errorf("writing through %s: %v", nodes[0].Name, err)
		}
	})
	began := time.Now()
	out, code := process.RunWithin(t, 20*harness.Patience, "", "restore", "--yes", file, "--addr", follower.Address, "--cred", process.AdminOf(follower))
	took := time.Since(began)
	cancel()
	writer.Wait()
	if code != 0 {
		t.Fatalf("restore exits with %d:\n%s", code, out)
	}
	all := times.Drain()
	fmt.Printf("figure=restore bytes=%d seconds=%.1f writes=%d median=%v p99=%v max=%v\n", found.Size(), took.Seconds(), len(all),
		process.Quantile(all, 0.5), process.Quantile(all, 0.99), all[len(all)-1])
	process.Settle(t, nodes...)
}
