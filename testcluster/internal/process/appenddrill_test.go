//go:build !windows

package process

import (
	"flag"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"
)

var (
	transactionsSeed = flag.Uint64("transactions.seed", 1, "seed of the transactions and faults of TestDrillTransactions")
	transactionsLast = flag.Duration("transactions.last", lasting(4*time.Second, 10*time.Minute), "how long TestDrillTransactions injects faults")
)

// TestDrillTransactions proves that the results of pipelined and concurrent transactions are strictly serializable while
// processes are killed, paused and disconnected, members change, backups are restored, and finally all members but one are lost.
func TestDrillTransactions(t *testing.T) {
	t.Parallel()
	f := startFaults(t, *transactionsSeed)
	a := startAppenders(t, *transactionsSeed, 12, f.config())
	f.changed = func() { a.use(f.config()) }
	for end := time.Now().Add(*transactionsLast); time.Now().Before(end) && !t.Failed(); {
		heal := f.harm()
		beside := make(chan struct{})
		go func() {
			defer close(beside) // also if the test fails in this goroutine
			switch f.draw(4) {
			case 0:
				f.change()
			case 1:
				a.restore(f)
			}
		}()
		<-time.After(time.Duration(f.draw(1500)) * time.Millisecond)
		heal()
		<-beside
		a.await(50)
	}
	if soaking {
		f.recover()
		a.await(1000)
	}
	a.finish()
	a.final(f.config())
	anomalies := a.check()
	for _, anomaly := range anomalies[:min(len(anomalies), 5)] {
		t.Error(anomaly)
	}
	if soaking && a.errors["conflict"] == 0 {
		t.Error("no concurrent transaction had a conflict")
	}
	verified(t, f.nodes()...)
	line := fmt.Sprintf("seed=%d anomalies=%d transactions=%d committed=%d%s%s", *transactionsSeed, len(anomalies), len(a.records), a.committed.Load(),
		counted(f.counts), counted(a.errors))
	t.Log(line)
	report("transactions seconds=%.0f %s", transactionsLast.Seconds(), line)
}

// counted formats counts in the order of their names.
func counted(counts map[string]int) string {
	var b strings.Builder
	for _, what := range slices.Sorted(maps.Keys(counts)) {
		fmt.Fprintf(&b, " %s=%d", what, counts[what])
	}
	return b.String()
}
