//go:build figures

package figures

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/testcluster/internal/harness"
	"github.com/rsqld/rsqld/testcluster/internal/process"
)

// `make figures` runs these tests. Each prints a summary line.

// TestFigureStart measures the time from the start of the process of a new single node to the answer to its first
// SELECT.
func TestFigureStart(t *testing.T) {
	var times []time.Duration
	for range 20 {
		p := process.New(t, "n1")
		begun := time.Now()
		p.Launch()
		for {
			err := harness.Execute(t.Context(), p.Config(), "select 1")
			if err == nil {
				break
			}
			if time.Since(begun) > harness.Patience {
				t.Fatal(err)
			}
			<-time.After(time.Millisecond)
		}
		times = append(times, time.Since(begun))
		p.Kill()
	}
	slices.Sort(times)
	fmt.Printf("figure=start runs=%d median=%v p90=%v max=%v\n", len(times), process.Quantile(times, 0.5), process.Quantile(times, 0.9), times[len(times)-1])
}

// TestFigureFailover measures the time from a kill -9 of the leader to the next acknowledged write, 20 times.
func TestFigureFailover(t *testing.T) {
	nodes := process.Trio(t)
	nodes[0].Exec("create table f(k integer primary key)")
	var times []time.Duration
	for range 20 {
		process.AwaitVoters(t, 3, nodes...)
		leader := process.LeaderOf(t, nodes...)
		process.Settle(t, nodes...)
		var others []driver.Config
		for _, p := range nodes {
			if p != leader {
				others = append(others, p.Config())
			}
		}
		times = append(times, failover(t, leader.Kill, others))
		leader.Start()
	}
	slices.Sort(times)
	fmt.Printf("figure=failover kills=%d median=%v p90=%v p99=%v max=%v\n", len(times), process.Quantile(times, 0.5), process.Quantile(times, 0.9),
		process.Quantile(times, 0.99), times[len(times)-1])
}

// failover calls kill while sessions on the other nodes are open. It returns the time until the first acknowledgement of a
// write that began after the kill.
func failover(t *testing.T, kill func(), others []driver.Config) time.Duration {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), harness.Patience)
	defer cancel()
	acked := make(chan time.Time, len(others))
	killed := make(chan struct{})
	ready := make(chan struct{}, len(others))
	for _, other := range others {
		go func() {
			err := harness.WithConn(ctx, other, func(c *driver.Conn) error {
				if _, err := harness.Query(ctx, c, driver.LevelSession, "insert into f values(null)"); err != nil {
					return err
				}
				ready <- struct{}{}
				<-killed
				for {
					_, err := harness.Query(ctx, c, driver.LevelSession, "insert into f values(null)")
					if err == nil {
						acked <- time.Now()
						return nil
					}
					if !errors.Is(err, driver.ErrNoQuorum) && !errors.Is(err, driver.ErrOutcomeUnknown) {
						return err
					}
				}
			})
			if err != nil && ctx.Err() == nil {
				t.Errorf("writing through %v: %v", other.Addresses, err)
				cancel()
			}
		}()
	}
	for range others {
		select {
		case <-ready:
		case <-ctx.Done():
			t.Fatal("the writers did not become ready")
		}
	}
	begun := time.Now()
	kill()
	close(killed)
	var first time.Time
	for range others {
		select {
		case at := <-acked:
			if first.IsZero() {
				first = at
			}
		case <-ctx.Done():
			t.Fatal("no write was acknowledged")
		}
	}
	return first.Sub(begun)
}

// fromEnvironment returns the number in an environment variable, or otherwise if the variable is empty.
func fromEnvironment(t *testing.T, name string, otherwise int) int {
	t.Helper()
	number, err := strconv.Atoi(cmp.Or(os.Getenv(name), strconv.Itoa(otherwise)))
	harness.Must(t, err)
	return number
}
