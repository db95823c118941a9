//go:build soak && !windows

package process

import (
	"context"
	"flag"
	"os"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/rsqld/rsqld/testcluster/internal/harness"
)

var certificateTime = flag.Duration("certificates.time", 5*time.Minute, "how long TestDrillCertificates loads the cluster")

// TestDrillCertificates tests with processes what TestCertificates of package whole tests in virtual time. While the
// certificates of three voters and a learner are renewed continually, no write fails and no client is rejected. Nodes
// also start without manual steps after they were stopped for three lifetimes.
func TestDrillCertificates(t *testing.T) {
	const lifetime, off = 20 * time.Second, time.Minute
	founder := New(t, "n1").withCertificates(lifetime).Start()
	nodes := []*Process{founder}
	for _, name := range []string{"n2", "n3"} {
		nodes = append(nodes, New(t, name).withCertificates(lifetime).Joins(founder, founder).Start())
	}
	AwaitVoters(t, 3, nodes...)
	learner := New(t, "learner", "--learner").withCertificates(lifetime).Joins(founder, founder).Start()
	all := append(nodes, learner)

	begun := time.Now()
	w, c := startDrillWriters(t, 4, configFor(nodes...)), startCallers(t, all...)
	time.AfterFunc(*certificateTime, c.finish)
	c.group.Wait()
	took := time.Since(begun)
	w.finish()
	writes, attempts := w.acked.total(), w.next.Load()
	if attempts != writes || c.failed.Load() > 0 {
		t.Errorf("%d of %d writes were not acknowledged, %d of %d clients were rejected", attempts-writes, attempts, c.failed.Load(), c.served.Load()+c.failed.Load())
	}
	w.check(nodes...)

	away := Except(nodes, LeaderOf(t, nodes...))[0]
	stopFor(t, off, away)
	stopFor(t, off, all...)
	for _, database := range w.databases {
		founder.In(database).Exec("insert into written values(-1, 0)")
		for _, p := range all {
			p.In(database).EventuallyValue(int64(1), "select count(*) from written where k = -1")
		}
	}
	verified(t, all...)
	report("certificates lifetime=%v load=%v writes=%d failed_writes=%d clients=%d rejected=%d one_off=%v all_off=%v",
		lifetime, took.Round(time.Second), writes, attempts-writes, c.served.Load(), c.failed.Load(), off, off)
}

// stopFor stops nodes for a duration, restarts them, and waits until all are healthy.
func stopFor(t *testing.T, off time.Duration, nodes ...*Process) {
	t.Helper()
	for _, p := range nodes {
		p.Kill()
	}
	<-time.After(off)
	startAll(nodes)
}

// callers open a new connection for each request, so that each request requires a valid certificate of the node.
type callers struct {
	stop           chan struct{}
	once           sync.Once
	group          sync.WaitGroup
	served, failed atomic.Int64
}

// startCallers starts one caller per node.
func startCallers(t *testing.T, nodes ...*Process) *callers {
	c := &callers{stop: make(chan struct{})}
	t.Cleanup(c.finish)
	for _, p := range nodes {
		c.group.Go(func() {
			ticker := time.NewTicker(200 * time.Millisecond)
			defer ticker.Stop()
			for {
				select {
				case <-ticker.C:
				case <-c.stop:
					return
				}
				if err := p.call(); err != nil {
					c.failed.Add(1)
					t.Errorf("a client of %s: %v", p.Name, err)
				} else {
					c.served.Add(1)
				}
			}
		})
	}
	return c
}

func (c *callers) finish() { c.once.Do(func() { close(c.stop) }) }

// call connects to a node and executes a read.
func (p *Process) call() error {
	ctx, cancel := context.WithTimeout(context.Background(), harness.Patience)
	defer cancel()
	return harness.Execute(ctx, p.Config(), "select count(*) from written where k = 1")
}

// withCertificates sets the lifetime of the process's certificates. It also sets a long election timeout, so that load
// on the machine causes no election.
func (p *Process) withCertificates(lifetime time.Duration) *Process {
	p.wrapper = []string{os.Args[0], configured, lifetime.String()}
	return p
}
