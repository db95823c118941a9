//go:build figures

package figures

import (
	"flag"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/rsqld/rsqld/testcluster/internal/process"
)

var lockRounds = flag.Int("locks.rounds", benchRounds, "number of measurements of each case in TestFigureLocks")

// TestFigureLocks measures what it gains that each database has its own write lock: the default transactions of the workload create
// that 64 distant clients commit in eight databases, and in one.
func TestFigureLocks(t *testing.T) {
	const roundTrip, leastRatio = time.Millisecond, 1.5
	nodes := process.Trio(t)
	names := process.CreateDatabases(t, nodes[0].Config(), 1+8)[1:]
	leader := process.LeaderOf(t, nodes...)
	b := &bencher{T: t, nodes: nodes, tcp: true, proxy: startDelay(t, leader.Address, roundTrip)}
	rate := func(databases []string) float64 {
		before := b.proxy.delayed.Load()
		r := b.bench(leader, "--workload create --clients 64 --database "+strings.Join(databases, ","))
		if delayed := b.proxy.delayed.Load() - before; float64(delayed) < r.Ops/2 {
			t.Fatalf("%.0f transactions have sent only %d packets through the proxy", r.Ops, delayed)
		}
		return r.Rate
	}
	var ones, eights []float64
	for range *lockRounds {
		ones, eights = append(ones, rate(names[:1])), append(eights, rate(names))
	}
	one, eight := median(ones), median(eights)
	fmt.Printf("figure=locks clients=64 round_trip=%v rounds=%d one_database=%.0f eight_databases=%.0f ratio=%.2f\n", roundTrip, *lockRounds, one, eight, eight/one)
	if eight < leastRatio*one {
		t.Errorf("eight databases commit %.2f times the transactions of one, want at least %.1f", eight/one, leastRatio)
	}
}
