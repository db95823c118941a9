//go:build soak && !windows

package process

import (
	"context"
	"flag"
	"syscall"
	"testing"
	"time"

	"github.com/rsqld/rsqld/testcluster/internal/harness"
)

var fireLasts = flag.Duration("fire.lasts", 10*time.Minute, "duration of TestDrillFire")

// TestDrillFire is TestTransfersUnderFire with processes. Every second, one of them is killed, paused or loses its
// leadership.
func TestDrillFire(t *testing.T) {
	nodes := Trio(t)
	config := configFor(nodes...)
	config.Spread = true
	f := startFires(t, config, nodes[0].Config(), nodes[1].Config(), nodes[2].Config())
	var random chance
	kills, pauses, moves := 0, 0, 0
	ticker := time.NewTicker(time.Second)
	defer ticker.Stop()
	for end := time.Now().Add(*fireLasts); time.Now().Before(end); <-ticker.C {
		victim := nodes[random.intN(3)]
		if random.intN(2) == 0 {
			victim = LeaderOf(t, nodes...)
		}
		switch random.intN(3) {
		case 0:
			victim.Kill()
			kills++
			<-ticker.C
			victim.Start()
		case 1:
			victim.signal(syscall.SIGSTOP)
			pauses++
			<-ticker.C
			victim.signal(syscall.SIGCONT)
		case 2:
			// A transfer may fail without an effect during an election.
			if handOver(LeaderOf(t, nodes...)) == nil {
				moves++
			}
		}
	}
	line := f.finish()
	verified(t, nodes...)
	report("fire_processes seconds=%.0f kills=%d pauses=%d transfers_of_leadership=%d %s", fireLasts.Seconds(), kills, pauses, moves, line)
}

// handOver transfers the leadership to another node.
func handOver(leader *Process) error {
	ctx, cancel := context.WithTimeout(context.Background(), harness.Patience)
	defer cancel()
	return harness.Manage(ctx, leader.Config(), "transfer")
}
