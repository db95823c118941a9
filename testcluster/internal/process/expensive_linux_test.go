package process

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/testcluster/internal/harness"
)

const (
	// expensiveMemory is the --memory of a node, and expensiveLimit the memory of its machine in MiB.
	expensiveMemory, expensiveLimit = "384MB", 512
	// expensiveTimeout is how long a client waits for an expensive statement.
	expensiveTimeout = 3 * time.Second
	expensiveClients = 4
)

// TestDrillExpensive proves that no statement ends a node or exceeds the memory of its machine. In its full length, it
// also proves that the statements cause no election, and reports the latency of another client's writes. Half of the
// statements come from a user who may only read.
func TestDrillExpensive(t *testing.T) {
	long(t)
	nodes := Trio(t, "--memory", expensiveMemory)
	n1 := nodes[0]
	statements, databases := 24, onlyDefault
	if soaking {
		statements, databases = 1000, drillDatabases(t, n1.Config())
	}
	for _, database := range databases {
		n1.In(database).Exec(expensiveSchema()...)
	}
	term := TermOf(t, n1)

	ctx, cancel := context.WithCancel(t.Context())
	var others sync.WaitGroup
	times := new(Latencies)
	failed := 0
	others.Go(func() {
		for {
			err := PacedWriter(ctx, n1, times)
			if ctx.Err() != nil {
				return
			}
			t.Logf("another client: %v", err)
			failed++
		}
	})
	reader, writer := driver.Config{Token: n1.NewUser("reader", "read")}, driver.Config{Token: n1.NewUser("writer", "write")}
	outcomes := runExpensive(t, statements, nodes, databases, reader, writer)
	cancel()
	others.Wait()

	peak := 0
	for _, p := range nodes {
		if p.isDown() {
			t.Fatalf("%s has ended: %v\noutcomes: %v", p.Name, p.run.State(), outcomes)
		}
		peak = max(peak, Memory(t, p, "VmHWM")>>10)
	}
	if peak > expensiveLimit {
		t.Errorf("a node used %d MiB of memory, and its machine has %d", peak, expensiveLimit)
	}
	elections := TermOf(t, n1) - term
	if soaking && elections > 0 {
		t.Errorf("%d elections", elections)
	}
	all := times.Drain()
	if len(all) == 0 {
		t.Fatal("the other client has written nothing")
	}
	verified(t, nodes...)
	report("expensive statements=%d elections=%d peak_mib=%d writes=%d failed=%d p50=%v p99=%v max=%v outcomes=%v", statements, elections, peak,
		len(all), failed, Quantile(all, 0.5), Quantile(all, 0.99), all[len(all)-1], outcomes)
}

// runExpensive executes generated statements with several clients and counts their outcomes.
func runExpensive(t *testing.T, statements int, nodes []*Process, databases []string, reader, writer driver.Config) map[string]int {
	var next atomic.Int64
	var mu sync.Mutex // guards outcomes
	outcomes := make(map[string]int)
	var group sync.WaitGroup
	for range expensiveClients {
		group.Go(func() {
			for i := next.Add(1); i <= int64(statements); i = next.Add(1) {
				random := expensive{rand.New(rand.NewPCG(1, uint64(i)))}
				config, sql := reader, random.read()
				if random.IntN(2) == 0 {
					config, sql = writer, random.write()
				}
				config.Addresses = []string{nodes[random.IntN(len(nodes))].Address}
				outcome := outcomeOf(within(databases[int(i)%len(databases)], config), sql)
				t.Logf("%d: %s: %.150s", i, outcome, sql)
				mu.Lock()
				outcomes[outcome]++
				mu.Unlock()
			}
		})
	}
	group.Wait()
	return outcomes
}

// outcomeOf executes a statement and returns how it ended.
func outcomeOf(config driver.Config, sql string) string {
	ctx, cancel := context.WithTimeout(context.Background(), expensiveTimeout)
	defer cancel()
	err := harness.WithConn(ctx, config, func(c *driver.Conn) error {
		results, err := c.Execute(ctx, driver.Request{SQL: sql})
		if err != nil {
			return err
		}
		for results.NextResult() {
			for results.Next() {
			}
		}
		return errors.Join(results.Err(), results.Close())
	})
	var failed *driver.Error
	switch {
	case err == nil:
		return "done"
	case errors.Is(ctx.Err(), context.DeadlineExceeded):
		return "cancelled"
	case errors.As(err, &failed):
		return strings.ToLower(fmt.Sprint(failed.Class))
	}
	return "connection lost"
}
