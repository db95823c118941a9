package whole

import (
	"flag"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/driver"
)

// The flags of TestWhole and TestBadDisk.
var (
	firstSeed = flag.Uint64("seed", 1, "the first seed")
	seedCount = flag.Uint64("seeds", 5, "number of seeds that run without -short")
	explain   = flag.Bool("explain", false, "print all events of a seed that fails")
	seconds   = flag.Int("seconds", 6, "the virtual time of the faults of each seed")
)

// TestWhole proves that the results of all requests are correct under random faults of nodes and the network, and that
// all nodes have the same content at the end.
func TestWhole(t *testing.T) {
	seeds := sized(1, *seedCount)
	var total Tally
	var violations atomic.Int64
	t.Cleanup(func() {
		fmt.Printf("whole nodes: seeds=%d %v violations=%d\n", seeds, total.Counts(), violations.Load())
	})
	for seed := *firstSeed; seed < *firstSeed+seeds; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			t.Cleanup(func() {
				if t.Failed() {
					violations.Add(1)
				}
			})
			o := variety(seed)
			o.Tally, o.Explain = &total, *explain
			Run(t, o, func(c *Cluster) {
				if c.Load(); len(o.Databases) > 0 {
					c.Churn()
				}
				c.Harm(time.Duration(sized(3, *seconds)) * time.Second)
			})
		})
	}
}

// TestEachFault is an example of every fault from which TestWhole selects. After each one, the cluster accepts a write
// and has all earlier ones.
func TestEachFault(t *testing.T) {
	t.Parallel()
	Run(t, Options{Databases: []string{"a", "b"}}, func(c *Cluster) {
		c.Leader().Exec("create table survived(fault)")
		for i, f := range faults {
			c.History.Note("fault", "%s", f.name)
			f.run(c)
			c.Leader().Exec("insert into survived values(?)", f.name)
			rows, err := c.anyNode().Query(driver.LevelLinearizable, "select count(*) from survived")
			if err != nil || rows[0][0] != int64(i+1) {
				c.Fatalf("%s: got %v, %v; want %d rows", f.name, rows, err, i+1)
			}
		}
	})
}

// variety returns clusters of different sizes. Some have such short logs that a node that was stopped needs a snapshot.
// Four of five have three databases, and half of these get the named ones during the faults.
func variety(seed uint64) Options {
	random := generator(seed, "variety")
	o := Options{Seed: seed, Nodes: 3}
	if random.IntN(4) == 0 {
		o.Nodes = 5
	}
	if random.IntN(2) == 0 {
		o.Configure = func(_ int, config *db.Config) {
			config.LogSegmentBytes, config.LogKeepBytes, config.LogMaxBytes = 16<<10, 16<<10, db.MinLogMaxBytes
		}
	}
	if seed%5 != 0 {
		o.Databases, o.Late = []string{"a", "b"}, seed%2 == 0
	}
	return o
}
