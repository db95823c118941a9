//go:build figures

package figures

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/testcluster"
	"github.com/rsqld/rsqld/testcluster/internal/harness"
	"github.com/rsqld/rsqld/testcluster/internal/process"
)

// TestFigureDistance measures clusters of three nodes at different distances. A client writes for 5 s, or
// for RSQLD_MINUTES. Then the distant clusters run in parallel, because they mostly wait.
func TestFigureDistance(t *testing.T) {
	load := 5 * time.Second
	if minutes := fromEnvironment(t, "RSQLD_MINUTES", 0); minutes > 0 {
		load = time.Duration(minutes) * time.Minute
	}
	for _, roundTrip := range []time.Duration{1, 10, 50, 100, 200, 400, 800} {
		t.Run(fmt.Sprint(roundTrip*time.Millisecond), func(t *testing.T) {
			if load > 5*time.Second && roundTrip > 1 {
				t.Parallel()
			}
			measureDistance(t, roundTrip*time.Millisecond, load)
		})
	}
}

func measureDistance(t *testing.T, roundTrip, load time.Duration) {
	c := harness.StartCluster(t, 3)
	for i := 1; i <= 3; i++ {
		harness.Must(t, c.Slow(i, roundTrip/2))
	}
	restart := restartAll(t, c)
	ctx, cancel := context.WithTimeout(t.Context(), 2*harness.Patience+load)
	defer cancel()
	leader := harness.AwaitLeader(t, ctx, c)
	term := c.State(leader).Term
	writes := writeFor(t, ctx, harness.NodeConfig(c, leader), load)
	after := harness.AwaitLeader(t, ctx, c)
	elections := c.State(after).Term - term
	var others []driver.Config
	for i := 1; i <= 3; i++ {
		if i != after {
			others = append(others, harness.NodeConfig(c, i))
		}
	}
	failed := failover(t, func() {
		if err := c.Kill(after); err != nil {
			t.Error(err)
		}
	}, others)
	fmt.Printf("figure=distance round_trip=%v writes_per_s=%.1f median=%v p99=%v elections=%d failover=%v restart=%v\n", roundTrip,
		float64(len(writes))/load.Seconds(), process.Quantile(writes, 0.5).Round(100*time.Microsecond),
		process.Quantile(writes, 0.99).Round(100*time.Microsecond), elections, failed.Round(time.Millisecond), restart.Round(time.Millisecond))
}

// restartAll stops all nodes, starts them at once, and returns the time until a write is acknowledged.
func restartAll(t *testing.T, c *testcluster.Cluster) time.Duration {
	ctx, cancel := context.WithTimeout(t.Context(), 2*harness.Patience)
	defer cancel()
	for i := 1; i <= 3; i++ {
		harness.Must(t, c.Stop(ctx, i))
	}
	begun := time.Now()
	var starting sync.WaitGroup
	for i := 1; i <= 3; i++ {
		starting.Go(func() {
			if err := c.Restart(ctx, i); err != nil {
				t.Error(err)
			}
		})
	}
	starting.Wait()
	for {
		_, err := harness.Ask(ctx, c, 1, driver.LevelSession, "create table if not exists f(k integer primary key)")
		if err == nil {
			return time.Since(begun)
		}
		if ctx.Err() != nil {
			t.Fatal(err)
		}
	}
}

// writeFor writes one row after the other and returns the sorted times that they took.
func writeFor(t *testing.T, ctx context.Context, config driver.Config, load time.Duration) (took []time.Duration) {
	err := harness.WithConn(ctx, config, func(conn *driver.Conn) error {
		for end := time.Now().Add(load); time.Now().Before(end); {
			begun := time.Now()
			if _, err := harness.Query(ctx, conn, driver.LevelSession, "insert into f values(null)"); err != nil {
				return err
			}
			took = append(took, time.Since(begun))
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	slices.Sort(took)
	return took
}
