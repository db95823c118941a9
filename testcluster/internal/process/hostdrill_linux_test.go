package process

import (
	"math/rand/v2"
	"sync/atomic"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/driver"
)

// TestDrillHosts proves that transactions are strictly serializable while clients leave hosts that lose their power,
// freeze, have a hung disk, or are cut off. The clients must continue during each fault. The host returns after a random
// time, so that it may still execute requests that were repeated elsewhere, or whose short deadlines have passed.
func TestDrillHosts(t *testing.T) {
	long(t)
	OnLAN(t, func(l *LAN) {
		*databaseCount = 1 // for the report; this process runs no other test
		faults := []HostFault{
			(*LAN).Kill, (*LAN).PowerOff, (*LAN).Freeze, (*LAN).Isolate, (*LAN).Mute, (*LAN).Deafen, (*LAN).HangDisk,
		}
		random, committed, rounds := rand.New(rand.NewPCG(*seed, 0)), make(progress, 1), 0
		config := within(driver.DefaultDatabase, l.Config(l.Nodes[0]))
		a := startAppenders(t, *seed, 8, config, &committed[0], new(atomic.Bool), true)
		for end := time.Now().Add(lasting(0, 3*time.Minute)); rounds == 0 || time.Now().Before(end); rounds++ {
			// The next sessions follow the leader, or make followers relay their transactions.
			config.Target = []driver.Target{driver.TargetAny, ""}[rounds%2]
			a.use(config)
			for _, i := range random.Perm(2 * len(faults)) {
				heal := faults[i/2](l, l.Victim(i%2 == 0))
				<-time.After(time.Duration(200+random.IntN(1000)) * time.Millisecond)
				committed.await(t, 50, "transactions during a fault")
				heal()
			}
		}
		a.finish()
		verified(t, l.Nodes...)
		a.final()
		found := a.check()
		for _, anomaly := range found[:min(len(found), 5)] {
			t.Error(anomaly)
		}
		report("hosts seed=%d faults=%d anomalies=%d transactions=%d committed=%d%s",
			*seed, 2*len(faults)*rounds, len(found), len(a.records), committed.total(), counted(a.errors))
	})
}
