package whole

import (
	"sync/atomic"
	"testing"
	"time"
)

// TestTimesInOrder proves that the times that overlapping transactions read or store are in the order of the transactions. This
// includes exclusive transactions that only read, or roll back.
func TestTimesInOrder(t *testing.T) {
	t.Parallel()
	Run(t, Options{Seed: *firstSeed, Configure: keepPower}, func(c *Cluster) {
		c.Network.Place(apart/5, 2*time.Millisecond) // so that each statement has another millisecond
		var committed atomic.Int64
		c.Crowd(4, func(_ int, client *Client) {
			client.oneLeader = true
			switch err := client.Do(kindLists, patience); {
			case err == nil:
				committed.Add(1)
			case !isConflict(err):
				c.Error(err)
			}
		})
		c.Eventually("transactions", func() bool { return committed.Load() > sized[int64](200, 2000) })
	})
}
