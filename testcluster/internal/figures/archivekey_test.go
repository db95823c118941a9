//go:build figures

package figures

import (
	"fmt"
	"path/filepath"
	"testing"

	"github.com/rsqld/rsqld/testcluster/internal/process"
)

// TestFigureArchiveKey measures writers on three processes without an archive, with one in a directory, and with an encrypted one,
// in turns.
func TestFigureArchiveKey(t *testing.T) {
	key, code := process.Run(t, "", "archive", "key")
	if code != 0 {
		t.Fatal(key)
	}
	rate := func(flags ...string) float64 {
		b := &bencher{T: t, nodes: process.Trio(t, flags...)}
		defer process.KillAll(b.nodes)
		return b.bench(process.LeaderOf(t, b.nodes...), "--workload write --clients 64 --duration 8s").Rate
	}
	store := func() string { return "--archive=file://" + filepath.ToSlash(t.TempDir()) }
	var rates, ofNone, ofPlain []float64
	for range benchRounds {
		none, plain, encrypted := rate(), rate(store()), rate(store(), "--archive-key="+key)
		rates, ofNone, ofPlain = append(rates, encrypted), append(ofNone, encrypted/none), append(ofPlain, encrypted/plain)
	}
	fmt.Printf("figure=archive_key writes_per_second=%.0f ratio_to_no_archive=%.2f ratio_to_no_key=%.2f\n", median(rates), median(ofNone), median(ofPlain))
}
