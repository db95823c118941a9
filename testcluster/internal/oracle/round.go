package oracle

import (
	"context"
	"errors"
	"sync"
)

// A round is a group of consecutive seeds that run at the same time, each in its own database. They have the same settings,
// because a setting applies to the whole cluster and its change ends all transactions.

// roundOf returns the number of the round of a seed.
func roundOf(seed uint64) uint64 { return seed / databases }

// databaseOf returns the number of the database of a seed. It does not follow the node, which is the seed modulo 3.
func databaseOf(seed uint64) int { return int((seed + roundOf(seed)) % databases) }

// rounds divides count seeds into their rounds.
func rounds(first, count uint64) (all [][]uint64) {
	for seed := first; seed < first+count; seed++ {
		if seed == first || roundOf(seed) != roundOf(seed-1) {
			all = append(all, nil)
		}
		all[len(all)-1] = append(all[len(all)-1], seed)
	}
	return all
}

// atOnce calls f with the numbers below count at the same time, and returns the error of each call.
func atOnce(count int, f func(i int) error) []error {
	errs := make([]error, count)
	var group sync.WaitGroup
	for i := range count {
		group.Go(func() { errs[i] = f(i) })
	}
	group.Wait()
	return errs
}

// configure empties the databases of the scripts of a round, and applies their settings. It returns for each script the log index
// after which its changes begin.
func (c *cluster) configure(ctx context.Context, scripts []script) (starts []uint64, err error) {
	keep := "changes.keep=off"
	if scripts[0].feed {
		keep = "changes.keep=1h"
	}
	if _, err := c.control(ctx, "set", "sql.light_rows=", "sql.light_bytes=", keep); err != nil {
		return nil, err
	}
	starts = make([]uint64, len(scripts))
	err = errors.Join(atOnce(len(scripts), func(i int) (err error) {
		starts[i], err = c.databases[scripts[i].database].reset(ctx, scripts[i].node, commonTables)
		return err
	})...)
	if light := scripts[0].light; err == nil && light != "" {
		_, err = c.control(ctx, "set", light)
	}
	return starts, err
}

// compare runs the scripts of a round, and returns the error of each: a *difference, or another one that has ended its run.
func (c *cluster) compare(ctx context.Context, total *tally, scripts ...script) []error {
	starts, err := c.configure(ctx, scripts)
	var mu sync.Mutex // guards total
	return atOnce(len(scripts), func(i int) error {
		if err != nil {
			return err
		}
		t := newTally()
		err := c.databases[scripts[i].database].compare(ctx, scripts[i], starts[i], t)
		mu.Lock()
		defer mu.Unlock()
		total.add(t)
		return err
	})
}
