//go:build !windows

package process

import (
	"flag"
	"fmt"
	"testing"
	"time"
)

var transactionsLast = flag.Duration("transactions.last", lasting(4*time.Second, 10*time.Minute),
	"how long TestDrillTransactions injects faults")

// TestDrillTransactions proves that the results of pipelined and concurrent transactions are strictly serializable while
// processes are killed, paused and disconnected, members change, backups are restored, and finally all members but one are lost.
//
// Clients append unique numbers to lists and read the lists, with every kind of request and transaction. Package history derives
// the order of the transactions from the answers and reports each cycle. It also checks the reads of transactions that did not
// commit, unless they were provisional. After a restore the test uses new lists. The clients pause if a node needs more than 5 s
// to join, because a leader does not slow them for it. A seed determines the operations, but not their timing.
func TestDrillTransactions(t *testing.T) {
	long(t)
	t.Parallel()
	f := startFaults(t, *seed)
	databases := drillDatabases(t, f.config())
	committed := make(progress, len(databases))
	var all []*appenders // each database has its own history
	for i, database := range databases {
		seed := *seed + uint64(i)<<32
		config := within(database, f.config())
		all = append(all, startAppenders(t, seed, max(4, 12/len(databases)), config, &committed[i], &f.paused, false))
	}
	f.changed = func() {
		for _, a := range all {
			a.use(f.config())
		}
	}
	for end := time.Now().Add(*transactionsLast); time.Now().Before(end) && !t.Failed(); {
		heal := f.harm()
		beside := make(chan struct{})
		go func() {
			defer close(beside) // also if the test fails in this goroutine
			switch f.draw(4) {
			case 0:
				f.change()
			case 1:
				all[f.draw(len(all))].restore(f)
			}
		}()
		<-time.After(time.Duration(f.draw(1500)) * time.Millisecond)
		heal()
		<-beside
		committed.await(t, 50, "transactions")
	}
	if soaking {
		f.recover()
		committed.await(t, 1000, "transactions")
	}
	for _, a := range all {
		a.finish()
	}
	anomalies, transactions, failures := 0, 0, make(map[string]int)
	for _, a := range all {
		a.final()
		found := a.check()
		for _, anomaly := range found[:min(len(found), 5)] {
			t.Errorf("%s: %v", a.database, anomaly)
		}
		if soaking && a.errors["conflict"] == 0 {
			t.Errorf("%s: no concurrent transaction had a conflict", a.database)
		}
		anomalies, transactions = anomalies+len(found), transactions+len(a.records)
		for class, n := range a.errors {
			failures[class] += n
		}
	}
	verified(t, f.nodes()...)
	line := fmt.Sprintf("seed=%d anomalies=%d transactions=%d committed=%d%s%s",
		*seed, anomalies, transactions, committed.total(),
		counted(f.counts), counted(failures))
	t.Log(line)
	report("transactions seconds=%.0f %s", transactionsLast.Seconds(), line)
}
